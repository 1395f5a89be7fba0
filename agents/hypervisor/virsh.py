"""The virsh command lines and scripts that vmha executes, and their output. Pure.

For where libvirt's library cannot be used: another node may have an older vmha or none,
and the command is installed without the library. The caller runs them. A script prints
lines of its own, NAME=VALUE, so only this module knows what virsh prints.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping
from typing import Any, NamedTuple

from vmha.agents.hypervisor.uri import SYSTEM

PROGRAM = "/usr/bin/virsh"
AGENT_ANSWERS_S = 5
REPLICA_JOBS = "/var/lib/vmha/backup/replicas/"
"""The scratch files of a replica's job are below this. It gives way to all work."""

ALL_UUIDS = "timeout 20 virsh list --all --uuid 2>/dev/null || :"
SHUT_DOWN_ALL = """\
active() { virsh -c "$1:///system" list --uuid 2>/dev/null; }
for kind in qemu lxc; do
    for uuid in $(active $kind); do virsh -c "$kind:///system" shutdown "$uuid"; done
done
while [ -n "$(active qemu)$(active lxc)" ]; do sleep 1; done"""
# Debian 12's libvirt defines that network, but only recommends its dnsmasq.
START_DEFAULT_NETWORK = """\
if command -v dnsmasq >/dev/null && virsh net-info default >/dev/null 2>&1; then
    virsh -q net-autostart default
    virsh -q net-list --name | grep -qx default || virsh -q net-start default
fi"""
# Needs $virsh, with timeout(1). A guest that does not answer in time may have a job.
_HAS_JOB = f"""\
has_job() {{
    case $($virsh domjobinfo "$1" </dev/null; echo "code=$?") in
        *Operation:*Backup*)
            case $($virsh backup-dumpxml "$1" </dev/null 2>&1) in
                *{REPLICA_JOBS}* | *"no domain backup job"*) return 1 ;;
            esac ;;
        *Operation:* | *code=124) ;;
        *) return 1 ;;
    esac
}}
"""
# virsh takes the name "100" for the ID of another guest, and "-x" for an option, so it
# only gets UUIDs. This prints "UUID NAME" for either of the two, or fails.
_LISTED = """\
listed() {
    $virsh list --all --uuid --name | {
        while IFS= read -r line; do
            [ "${line%% *}" = "$1" ] || [ "${line#* }" = "$1" ] || continue
            printf '%s\\n' "$line"
            exit 0
        done
        printf 'libvirt does not list the guest %s\\n' "$1" >&2
        exit 1
    }
}
"""
# driver.pid is that of libvirt's daemon.
_RUNNING = """\
names=$($virsh list --uuid --name) ||
    ! find /run/libvirt/qemu -maxdepth 1 -name '*.pid' |
    grep -qv '/driver\\.pid$' || echo silent=yes
printf '%s\\n' "$names" | while IFS= read -r line; do
    [ -n "$line" ] || continue
    name=${line#* }
    printf 'runs=%s\\n' "$name"
    ! has_job "${line%% *}" || printf 'busy=%s\\n' "$name"
done
for record in /run/libvirt/lxc/*.xml /run/libvirt/lxc/.*.xml; do
    [ ! -e "$record" ] || printf 'runs=%s\\n' "$(basename "$record" .xml)"
done
"""
_ACTIVITY = """\
! has_job "$uuid" || echo job=
case $($virsh dumpxml "$uuid") in *"<mirror "*) echo job= ;; esac
if $virsh domdirtyrate-calc "$uuid" --seconds 1 >/dev/null 2>&1; then
    sleep 2
    $virsh domstats --dirtyrate "$uuid" |
        sed -n 's/^ *dirtyrate.megabytes_per_second=/changes=/p'
fi
:
"""
_DESCRIBE = """\
! has_job "$uuid" || echo busy=yes
$virsh qemu-agent-command --timeout 2 "$uuid" '{"execute":"guest-ping"}' \\
    >/dev/null 2>&1 && echo answers=yes
echo definition=
$virsh dumpxml "$uuid"
"""
_ALL_DEFINITIONS = r"""uuids=$($virsh list --all --uuid)
for uuid in $uuids; do
    for state in '' --inactive; do
        $virsh dumpxml $state $uuid || {
            now=$($virsh list --all --uuid)
            case $now in *$uuid*) exit 1 ;; esac
        }
        printf '\0'
    done
done
"""
_OFFERS = r"""$virsh capabilities; printf '\0'
$virsh domcapabilities --arch x86_64; printf '\0'
$virsh net-list --name | sed '/./s/^/network=/'
"""
_BEGAN = 'echo "began=$(date +%s.%N)"\n'
# libvirt says that a guest has restarted only to those who listen already.
_REBOOT = """\
timeout {limit_s} $virsh event {domain} --event reboot --timeout {limit_s} \\
    >/dev/null 2>&1 &
seen=$!
sleep 1
timeout 30 $virsh reboot {domain}{mode} >&2 || {{ kill $seen; exit 1; }}
wait $seen || exit 0
"""
_RESET = """\
timeout 30 $virsh reset {domain} >&2 || exit 1
"""
_BOOT = """\
echo "restarted=$(date +%s.%N)"
[ {answers} = yes ] || exit 0
i=0
until $virsh qemu-agent-command --timeout 2 {domain} '{{"execute":"guest-ping"}}' \\
    >/dev/null 2>&1
do
    sleep 0.5
    i=$((i+1))
    [ $i -lt {limit_s} ] || exit 0
done
echo "answers=$(date +%s.%N)"
"""
_TIME = re.compile(r"^(began|restarted|answers)=(\d+\.\d+)$", re.MULTILINE)


class Restart(NamedTuple):
    """How a restart went: after how many seconds it had restarted, and answered.

    None is for what has not happened within the limit, or cannot be known.
    """

    restarted_s: float | None = None
    answered_s: float | None = None


def _connected(uri: str, limit_s: int = 0) -> str:
    """Return the line of a script that sets $virsh."""
    timeout = f"timeout {limit_s} " if limit_s else ""
    return f'virsh="{timeout}virsh --quiet --connect "{shlex.quote(uri)}\n'


def _about(uri: str, domain: str) -> str:
    """Return the start of a script about one guest; it sets $uuid."""
    lookup = f"guest=$(listed {shlex.quote(domain)}) || exit 1\nuuid=${{guest%% *}}\n"
    return _HAS_JOB + _LISTED + _connected(uri, 5) + lookup


def running(domain: str = "") -> str:
    """Return a script that prints runs= and busy= with each guest's name, or silent=.

    For a name or UUID in ``domain`` it adds domain= with libvirt's name of that guest.
    """
    script = _HAS_JOB + _LISTED + _connected(SYSTEM, 3) + _RUNNING
    if domain:
        script += f"listed {shlex.quote(domain)} | sed 's/^[^ ]* /domain=/'\n"
    return script


def activity(domain: str) -> str:
    """Return a script that prints job= if a guest has one, and changes= in MiB/s."""
    return _about(SYSTEM, domain) + _ACTIVITY


def describe(uri: str, domain: str) -> str:
    """Return the script whose output ``description`` reads."""
    return _about(uri, domain) + _DESCRIBE


def description(output: str) -> tuple[bool, bool, str]:
    """Return whether a guest's agent answers, whether it has a job, and its XML."""
    lines, _, xml = output.partition("definition=\n")
    return "answers=yes" in lines, "busy=yes" in lines, xml


def restart(
    uri: str, uuid: str, mode: str, has_agent: bool, limit_s: int, is_reset: bool
) -> str:
    """Return the script that reboots or resets a guest, and waits for its agent."""
    script = _BEGAN + (_RESET if is_reset else _REBOOT) + _BOOT
    return _connected(uri) + script.format(
        domain=shlex.quote(uuid),
        mode=f" --mode {mode}" if mode else "",
        limit_s=limit_s,
        answers="yes" if has_agent else "no",
    )


def restart_times(output: str) -> Restart:
    """Read the output of ``restart``, which uses the clock of the guest's node."""
    at_s = {name: float(value) for name, value in _TIME.findall(output)}
    if "began" not in at_s:
        return Restart()
    after_s = {name: round(s - at_s["began"], 1) for name, s in at_s.items()}
    return Restart(after_s.get("restarted"), after_s.get("answers"))


def agent_command(uri: str, uuid: str, name: str, given: Mapping[str, object]) -> str:
    """Return the script that sends a command to the agent in a guest."""
    command = json.dumps({"execute": name, "arguments": given})
    limit = ("--timeout", str(AGENT_ANSWERS_S))
    return _line(uri, "qemu-agent-command", *limit, uuid, command)


def agent_reply(output: str) -> Any:
    """Read the output of ``agent_command``."""
    return json.loads(output)["return"]


def set_note(uri: str, uuid: str, namespace: str, prefix: str, element: str) -> str:
    """Return the script that replaces an element in a running guest's <metadata>."""
    options = ("--live", "--key", prefix, "--set", element)
    return _line(uri, "metadata", uuid, namespace, *options)


def console(uri: str, uuid: str, takes_over: bool) -> str:
    """Return the script that connects its terminal to a guest's first console."""
    # The LXC driver accepts no flags, and lets sessions share a console.
    flags = ["--force"] if takes_over and not uri.startswith("lxc") else []
    return f"exec {_line(uri, 'console', uuid, *flags)}"


def serial_lines(uri: str, domain: str, count: int, limit_s: int) -> str:
    """Return a script that prints the next lines of a guest's console, if they come."""
    terminal = 'terminal=$($virsh ttyconsole "$uuid") || exit 1\n'
    lines = f'timeout {limit_s} head --lines={count} "$terminal" || :\n'
    return _about(uri, domain) + terminal + lines


def define(uri: str) -> str:
    """Return the script that defines the guest on its standard input."""
    return f"{_line(uri, 'define', '/dev/stdin')} >&2"


def undefine(uri: str, uuid: str) -> str:
    """Return the script that takes ``define`` back; it gets the same input.

    UEFI variables and TPM state stay: they may be older than the definition.
    """
    flags = ("--keep-nvram", "--keep-tpm") if uri.startswith("qemu") else ()
    return f"cat >&2; {_line(uri, 'undefine', uuid, *flags)} >&2 || :"


def persistent(uri: str) -> str:
    """Return the script that lists the guests with a definition, for ``lists``."""
    return _line(uri, "list", "--all", "--persistent", "--name", "--uuid")


def active(uri: str) -> str:
    """Return the script that lists the guests that run, for ``lists``."""
    return _connected(uri, 60) + "$virsh list --uuid --name"


def create(uri: str, path: str) -> str:
    """Return the script that starts a transient guest from a file."""
    return f"{_line(uri, 'create', path)} >&2"


def stop(uri: str, uuid: str, limit_s: int) -> str:
    """Return the script that shuts a guest down, and destroys it after the limit."""
    return f"""{_connected(uri, 30)}uuid={shlex.quote(uuid)}
$virsh shutdown "$uuid" >&2 || :
for _ in $(seq {limit_s}); do
    active=$($virsh list --uuid) || exit 1
    case $active in *"$uuid"*) sleep 1 ;; *) exit 0 ;; esac
done
$virsh destroy "$uuid" >&2
"""


def all_definitions(uri: str) -> str:
    """Return lines for ``sh -e`` that print each guest's XML, live and as defined.

    Each ends with NUL. A guest that has gone meanwhile is left out.
    """
    return _connected(uri, 60) + _ALL_DEFINITIONS


def networks() -> str:
    """Return lines for ``sh -e`` that print network=NAME for each active one."""
    lines = """active=$($virsh net-list --name)
printf '%s\\n' "$active" | sed '/./s/^/network=/'
"""
    return _connected(SYSTEM, 20) + lines


def offers() -> str:
    """Return lines that print capabilities, NUL, domcapabilities, NUL, network=."""
    return _connected(SYSTEM, 120) + _OFFERS


def baseline(virtualization: str, machine_type: str) -> str:
    """Return the script that makes one <cpu> of the domcapabilities in its input."""
    kind = ("--virttype", virtualization, "--arch", "x86_64", "--machine", machine_type)
    return _line(SYSTEM, "hypervisor-cpu-baseline", "/dev/stdin", *kind, "--migratable")


def lists(output: str, domain: str) -> bool:
    """Return whether a list of guests has this name or UUID."""
    return any(domain in guest for guest in uuids(output).items())


def _line(uri: str, *words: str) -> str:
    return shlex.join(["virsh", "-q", "-c", uri, *words])


def listing(uri: str) -> list[str]:
    """Return the command line that lists all guests, for ``uuids``."""
    return _reading(uri, "list", "--all", "--uuid", "--name")


def uuids(output: str) -> dict[str, str]:
    """Return the UUID for each name in a list of guests."""
    rows = (line.partition(" ") for line in output.split("\n") if line)
    return {name: uuid for uuid, _, name in rows}


def definition(uri: str, uuid: str) -> list[str]:
    """Return the command line that prints a guest's XML."""
    return _reading(uri, "dumpxml", "--domain", uuid)


def volume_path(uri: str, pool: str, volume: str) -> list[str]:
    """Return the command line that prints the path of a volume."""
    return _reading(uri, "vol-path", "--pool", pool, "--vol", volume)


def _reading(uri: str, *words: str) -> list[str]:
    return [PROGRAM, "--quiet", "--readonly", "--connect", uri, *words]
