"""Parameters about what a monitor checks and how it judges the result."""

from __future__ import annotations

from vmha.agents.protocol.parameters import INTEGER, SELECT, STRING, Parameter
from vmha.agents.vm.declared.checks import script_list

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "monitor_scripts",
        STRING,
        "Programs that must succeed for the guest to count as healthy",
        "Absolute paths of programs, separated by spaces. A recurring monitor runs "
        "them one after the other if the guest is running. If one exits with a code "
        "other than 0, the monitor fails and Pacemaker restarts the guest. "
        "monitor_script_timeout limits their time. They run at check level 20, and in "
        "a monitor without a level. The environment contains VMHA_GUEST_NAME, "
        "VMHA_GUEST_UUID and VMHA_URI.",
        reloadable=True,
        check=script_list,
    ),
    Parameter(
        "paused_policy",
        SELECT,
        "Monitor result for a guest paused by an administrator",
        "Result of the monitor for a guest that an administrator has paused (virsh "
        "suspend). fail: the monitor fails and Pacemaker restarts the guest. "
        "degraded: Pacemaker shows the guest as degraded and does not restart it. ok: "
        "the guest counts as running; if libvirt does not know the reason of the "
        "pause, it is degraded.",
        choices=("ok", "degraded", "fail"),
        default="ok",
        reloadable=True,
    ),
    Parameter(
        "io_error_policy",
        SELECT,
        "Monitor result for a guest paused by a disk I/O error",
        "Result of the monitor for a guest that its hypervisor has paused because of "
        "a disk I/O error other than a lack of space. fail: the monitor fails and "
        "Pacemaker restarts the guest. degraded: Pacemaker shows the guest as "
        "degraded and does not restart it. ok: the guest counts as running. auto: "
        "degraded while an ocf:vmha:StorageGuard on this node watches its storage "
        "and can resume it, else fail.",
        choices=("auto", "ok", "degraded", "fail"),
        default="auto",
        reloadable=True,
    ),
    Parameter(
        "no_space_policy",
        SELECT,
        "Monitor result for a guest paused for lack of disk space",
        "Result of the monitor for a guest that its hypervisor has paused because the "
        "storage below a disk is full. A restart does not free space: free some, then "
        "run virsh resume. fail: the monitor fails and Pacemaker restarts the guest. "
        "degraded: Pacemaker shows the guest as degraded and does not restart it. ok: "
        "the guest counts as running.",
        choices=("ok", "degraded", "fail"),
        default="degraded",
        reloadable=True,
    ),
    Parameter(
        "panic_policy",
        SELECT,
        "Monitor result for a crashed or panicked guest",
        "Result of the monitor for a guest that has crashed, has panicked or was "
        "paused by its watchdog, and that libvirt keeps (on_crash=preserve). fail: "
        "the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker "
        "shows the guest as degraded and does not restart it. ok: the guest counts as "
        "running.",
        choices=("ok", "degraded", "fail"),
        default="fail",
        reloadable=True,
    ),
    Parameter(
        "suspended_policy",
        SELECT,
        "Monitor result for a guest in suspend-to-RAM",
        "Result of the monitor for a guest that its own power management has "
        "suspended. fail: the monitor fails and Pacemaker restarts the guest. "
        "degraded: Pacemaker shows the guest as degraded and does not restart it. ok: "
        "the guest counts as running.",
        choices=("ok", "degraded", "fail"),
        default="fail",
        reloadable=True,
    ),
    Parameter(
        "guest_agent",
        SELECT,
        "Whether the guest agent must answer",
        "From check level 10 on, the monitor asks the guest agent for an answer. "
        "auto: only if the definition has its channel and the agent has opened "
        "it in the guest. required: the monitor fails if there is no "
        "answer for hang_timeout seconds; a missing channel is only shown as "
        "degraded. ignore: the agent is not asked, and hangs are not detected.",
        choices=("auto", "required", "ignore"),
        default="auto",
        reloadable=True,
    ),
    Parameter(
        "agent_timeout",
        INTEGER,
        "Seconds the guest agent may take to answer",
        "Seconds the guest agent may take to answer a check.",
        default="5",
        minimum=1,
        maximum=300,
        reloadable=True,
    ),
    Parameter(
        "hang_timeout",
        INTEGER,
        "Seconds without a sign of life before a guest counts as hung",
        "From check level 10 on: a guest counts as hung if its agent is connected but "
        "silent, its disks and network cards have been idle for this many seconds and "
        "three monitors, and its vCPUs are stuck in its kernel. So does one whose QEMU "
        "has not answered libvirt for this long and does not execute, unless it may "
        "wait for storage. A silent guest whose kernel idles is shown as degraded, as "
        "is a libvirt job without progress. 0 disables the detection of hangs.",
        default="120",
        minimum=0,
        maximum=86400,
        reloadable=True,
    ),
    Parameter(
        "hang_policy",
        SELECT,
        "Monitor result for a hung guest",
        "Result of a monitor of check level 10 for a hung guest. fail: the monitor "
        "fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest "
        "as degraded and does not restart it. ok: the guest counts as running.",
        choices=("ok", "degraded", "fail"),
        default="degraded",
        reloadable=True,
    ),
    Parameter(
        "monitor_script_timeout",
        INTEGER,
        "Seconds each monitor script may take",
        "Seconds each of the monitor_scripts may take. 0: no limit but the monitor's "
        "own timeout, which they share.",
        default="0",
        minimum=0,
        maximum=3600,
        reloadable=True,
    ),
)
