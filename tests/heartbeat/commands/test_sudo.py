"""The recipe of docs/how-to/sudo.md, with the real sudo in a mount namespace."""

import re
import subprocess

import pytest
from lab.checkout.source import ROOT

# The stand-in for vmha says where it runs, for whom, and with which CIB.
SET_UP = r"""
mount -t tmpfs none /run
cp -a /etc /run/etc
mount --bind /run/etc /etc
groupadd vmha-readers; groupadd vmha-web
useradd -l -M -p '*' -G vmha-readers reader; useradd -l -M -p '*' -G vmha-web web
printf 'Defaults env_reset, !authenticate, !fqdn, !syslog\n%s' "$1" >/etc/sudoers
hostname localhost
visudo -cq
mount -t tmpfs -o mode=755 none /usr/sbin
cat >/usr/sbin/vmha <<END
#!/usr/bin/python3 -IB
import os, runpy
user = runpy.run_path("$2/heartbeat/cluster/caller.py")["user"]
print(os.getcwd(), user(os.environ), os.environ.get("CIB_file"))
END
chmod 755 /usr/sbin/vmha
cd /tmp
export VMHA_USER=other CIB_file=/tmp/cib.xml
while read -r user line; do
    setpriv --reuid "$user" --regid "$user" --init-groups \
        sudo -n $line </dev/null 2>/dev/null || echo denied
done
"""
ALLOWED = (
    *("reader vmha status", "reader vmha list", "reader vmha history"),
    *("web vmha start web1", "web vmha stop web1 --yes", "web vmha console web1"),
)
DENIED = (
    *("reader vmha stop web1", "reader vmha status /etc/shadow", "reader vmha edit"),
    *("web vmha stop db1", "web vmha stop web1 db1", "web vmha stop web1 --tag all"),
    *("web vmha stop web1 --force", "web vmha remove web1", "web vmha history"),
    "web VMHA_USER=other vmha stop web1",
)
ELSEWHERE = "reader -D /tmp vmha status"


@pytest.fixture(scope="module")
def answers():
    page = (ROOT / "docs/how-to/sudo.md").read_text()
    (recipe,) = re.findall(r"```sudoers\n(.*?)```", page, re.DOTALL)
    lines = [*ALLOWED, *DENIED, ELSEWHERE]
    typed = "".join(f"{line}\n" for line in lines).replace("vmha", "/usr/sbin/vmha")
    alone = ["unshare", "--mount", "--uts", "--net"]
    words = [*alone, "sh", "-ec", SET_UP, "-", recipe, ROOT]
    said = subprocess.check_output(words, input=typed, text=True, timeout=300)
    return dict(zip(lines, said.splitlines()))


@pytest.mark.parametrize("line", ALLOWED)
def test_a_colleague_runs_these_under_their_own_name(answers, line):
    assert answers[line] == f"/ {line.split()[0]} None"


@pytest.mark.parametrize("line", DENIED)
def test_and_nothing_more(answers, line):
    assert answers[line] == "denied"


def test_another_folder_is_refused_or_ignored_by_the_version_of_sudo(answers):
    assert answers[ELSEWHERE] in ("denied", "/ reader None")
