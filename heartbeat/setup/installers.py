"""apt and dnf: the scripts that install packages, and where vmha's own come from.

Called by ``steps``. A script reads an archive with vmha's package files, or with the
file of its repository. It replaces no such file, and enables no other repository.
"""

from __future__ import annotations

import base64
import io
import shlex
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import vfs

UNWANTED = (
    "fence-agents",
    "qemu-system-gui",
    *(f"gstreamer1.0-{name}" for name in ("libav", "plugins-base", "plugins-good")),
)
"""Recommended by other packages, large, and of little use on these servers.

SPICE recommends GStreamer to compress video, and works without it. On Debian 12 it
brings 188 packages with 500 MB.
"""
REPOSITORY = "repository"
"""The name of the repository's file in the archive."""
ENABLE = "enable the repositories that docs/how-to/rhel.md names"

# Prints "installed NAME" for each argument that is. Debian may have rpm too.
QUERY = r"""
installed() {
    if [ -e /etc/redhat-release ]; then rpm -q --qf 'installed %{NAME}\n' "$@"
    else dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@"
    fi | grep '^installed '
}
"""
# vmha's own repository would ask for its key to be accepted.
DNF_OFFERS = (
    "dnf -q --disablerepo='vmha*' repoquery --qf '%{{name}}' {packages} </dev/null"
)
# The sandbox user of apt must read the files.
_BEGIN = f"""\
set -eu
export LC_ALL=C.UTF-8
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder"
(umask 077 && base64 -d >"$folder/archive")
exec </dev/null
if command -v tar >/dev/null; then tar -xmf "$folder/archive" -C "$folder"
else python3 -m tarfile -e "$folder/archive" "$folder" 2>/dev/null
fi
if [ -e "$folder/{REPOSITORY}" ] && [ ! -s {{repository}} ]; then
    mode=644
    ! grep -qE '://[^/ ]*@|password *=' "$folder/{REPOSITORY}" || mode=600
    install -D -m $mode "$folder/{REPOSITORY}" {{repository}}
fi
set -- {{packages}}
for file in "$folder"/{{files}}; do [ ! -e "$file" ] || set -- "$@" "$file"; done
"""
# An installation that was interrupted is completed first; what a person has changed in
# /etc stays. Ubuntu's needrestart would restart Corosync on a member, without asking.
_APT = f"""\
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
for name in {" ".join(UNWANTED)}; do
    dpkg-query -W "$name" >/dev/null 2>&1 || set -- "$@" "$name-"
done
{{
    dpkg --configure -a || :
    apt-get -q update || :
    apt-get -qy --no-remove -o DPkg::Lock::Timeout=300 \\
        -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold \\
        install "$@" || touch "$folder/failed"
}} >"$folder/said" 2>&1
if [ -e "$folder/failed" ]; then
    {{ grep '^E: ' "$folder/said" || tail -n 1 "$folder/said"; }} | head -n 1 >&2
    exit 1
fi
"""
# An RPM starts no service.
_DNF = f"""\
if ! dnf -y --setopt=strict=1 install "$@" >"$folder/said" 2>&1; then
    if cause=$(grep -Eom 1 '(Unable to find a match|nothing provides).*' "$folder/said")
    then echo "$cause: {ENABLE}"
    else grep -m 1 -A 2 '^Error' "$folder/said" || tail -n 1 "$folder/said"
    fi >&2
    exit 1
fi
case " $* " in *" chrony "*) systemctl enable --quiet --now chronyd ;; esac
"""
_END = "modprobe -q -a ipmi_si ipmi_devintf || :\n"


class Installer(NamedTuple):
    """A package manager. ``files`` matches vmha's packages for it.

    ``minimal`` is its option against recommended packages, and ``exchange`` the command
    that installs one package in the place of another.
    """

    commands: str
    files: str
    repository: str
    minimal: str
    exchange: str

    def script(self, packages: Sequence[str]) -> str:
        """Return the script that installs these packages, and those of its archive."""
        begin = _BEGIN.format(
            packages=shlex.join(packages), files=self.files, repository=self.repository
        )
        return begin + self.commands + _END

    def source(self, files: Sequence[Path], repository: str) -> dict[str, bytes]:
        """Return vmha's packages among ``files``, else the text of its repository."""
        own = {file.name: file.read_bytes() for file in files if file.match(self.files)}
        if own or not repository:
            return own
        return {REPOSITORY: f"{repository}\n".encode()}

    def own_repository(self) -> str:
        """Return the file of vmha's repository on this machine, "" for none."""
        try:
            return Path(self.repository).read_text(encoding="utf-8").strip()
        except (OSError, UnicodeDecodeError):
            return ""


APT = Installer(
    _APT,
    "vmha*.deb",
    "/etc/apt/sources.list.d/vmha.sources",
    "--no-install-recommends",
    "apt-get install {wanted}",
)
DNF = Installer(
    _DNF,
    "vmha*.noarch.rpm",
    "/etc/yum.repos.d/vmha.repo",
    "--setopt=install_weak_deps=0",
    "dnf swap {other} {wanted}",
)


def package_files(folder: Path) -> list[Path]:
    """Return vmha's packages in a folder, for any system."""
    return sorted([*vfs.glob(folder, APT.files), *vfs.glob(folder, DNF.files)])


def archive(files: Mapping[str, bytes]) -> str:
    """Return the input of a script."""
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            if name == REPOSITORY:  # it may have a login
                entry.mode = 0o600
            tar.addfile(entry, io.BytesIO(content))
    return base64.b64encode(made.getvalue()).decode()
