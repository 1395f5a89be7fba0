"""Whether fencing succeeds: accounts, networks, time, power, and two nodes at once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from vmha.agents.cib import is_true, number
from vmha.heartbeat.doctor import devices
from vmha.heartbeat.doctor.check import CIB, FACTS, Finding, Severity, check
from vmha.heartbeat.doctor.cib import Resource, seconds
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render import tiebreak
from vmha.heartbeat.text.durations import duration

# As vmha's agents, ipmitool, fence_ipmilan and Redfish services put it. Pacemaker keeps
# only the sentence of a failed monitor, and fence agents have no codes for causes.
_OF_ACCOUNT = (
    "privilege",
    "privlvl",
    "the role operator",
    "password",
    "unauthorized",
    "401",
    "403",
    "insufficient",
    "no user",
    "login failed",
    "invalid user",
    "rakp 2",
    "hmac",
)
_FAILED = ("failed", "unanswered")


def _refusals(evidence: Evidence) -> Iterator[tuple[str, str, str]]:
    """Yield device, node and words of every refusal or silence."""
    for node, fencing in evidence.parts("fencing"):
        for device, answer in fencing.members("devices"):
            if answer.text("is") in _FAILED:
                yield (
                    device,
                    node,
                    answer.text("answer")
                    or answer.text("said")
                    or "it failed without a reason",
                )
    for one in evidence.cib.devices:
        for node, op in evidence.cib.history(one.id):
            is_failure = op.get("rc-code", "0") not in ("0", "7", "193")
            words = op.get("exit-reason", "")
            asked_itself = any(n == node for n, _ in evidence.parts("fencing"))
            if is_failure and not asked_itself:
                name = op.get("operation", "an operation")
                yield one.id, node, words or f"its {name} failed there"


def _is_of_account(words: str) -> bool:
    """Return whether a device answered and declined the login."""
    lower = words.lower()
    return any(word in lower for word in _OF_ACCOUNT)


TOO_LOW = ("user", "callback")


@check(
    "fence-account",
    "Fence device with an account that may not fence",
    Severity.ERROR,
    "An account with the privilege USER or a wrong password cannot switch the "
    "power. The monitors of many agents only read, and do not notice a missing "
    "privilege.",
    "Check that the device's password_file exists on the named node, and has the "
    "controller's password. The account needs the privilege OPERATOR (Redfish: "
    "Operator).",
    (CIB,),
)
def fence_account(evidence: Evidence) -> Iterator[Finding]:
    """Look at the privilege asked for, and at what devices answered to nodes."""
    for device in evidence.cib.devices:
        asked = device.parameters.get("privlvl", "").lower()
        if asked in TOO_LOW:
            text = (
                f"it logs in with privlvl={asked}, which may read but not switch "
                "the power"
            )
            yield Finding(f"fence device {device.id}", text)
    for name, node, words in _refusals(evidence):
        if _is_of_account(words):
            yield Finding(f"fence device {name}", f"on {node}: {words}")


@check(
    "fence-unreachable",
    "Fence device unreachable from a node",
    Severity.ERROR,
    "Any node may have to fence. If the chosen node cannot reach the device, "
    "fencing takes longer; if no node can, it fails.",
    "Check routes, firewall and VLAN between the named node and the device.",
    (FACTS + "fencing",),
)
def fence_unreachable(evidence: Evidence) -> Iterator[Finding]:
    """Look at what each device answered to each node; it was asked by all of them."""
    for device, node, words in _refusals(evidence):
        if not _is_of_account(words):
            yield Finding(f"fence device {device}", f"on {node}: {words}")


LOGINS = 3
"""An off is the work of a monitor, then an order, and readings until two say off."""
POWER_S = 5.0
"""How long a server takes to lose its power after the order, with a reserve."""


@check(
    "fence-timeout",
    "Fencing timeout too short for the device",
    Severity.WARNING,
    "If fencing times out, it has failed: Pacemaker repeats it, and the guests "
    "wait. The timeout is the device's pcmk_off_timeout or pcmk_reboot_timeout, "
    "else the cluster's stonith-timeout (60 s).",
    "Raise the device's pcmk_off_timeout and pcmk_reboot_timeout, or find out why "
    "the device is slow.",
    (CIB,),
)
def fence_timeout(evidence: Evidence) -> Iterator[Finding]:
    """Compare each device's times with the slowest monitor that was seen of it."""
    for device in evidence.cib.devices:
        slowest_s, where = _slowest(evidence, device)
        needed_s = LOGINS * slowest_s + POWER_S if where else 0.0
        for action in ("off", "reboot"):
            given_s = devices.timeout_s(evidence.cib, device, action)
            own_s = _of_agent(device)
            if given_s < needed_s:
                yield Finding(
                    f"fence device {device.id}",
                    f"the timeout of {action} is {duration(given_s, exact=True)}; a "
                    f"monitor took {duration(slowest_s)} {where}, so it may need "
                    f"{duration(round(needed_s), exact=True)}",
                )
            elif given_s < own_s:
                yield Finding(
                    f"fence device {device.id}",
                    f"the timeout of {action} is {duration(given_s, exact=True)}, but "
                    f"the device's own parameters allow {duration(own_s, exact=True)}",
                )


def _slowest(evidence: Evidence, device: Resource) -> tuple[float, str]:
    """Return the longest time of a monitor in seconds, and where it was seen."""
    times: list[tuple[float, str]] = []
    for node, fencing in evidence.parts("fencing"):
        answers = dict(fencing.members("devices"))
        took_s = answers[device.id].number("took_s") if device.id in answers else None
        if took_s is not None:
            times.append((took_s, f"from {node}"))
    for node, op in evidence.cib.history(device.id):
        if op.get("operation") in ("monitor", "start") and op.get("rc-code") == "0":
            took_s = number(op.get("exec-time", "0")) / 1000
            times.append((took_s, f"in the cluster's monitor on {node}"))
    return max(times, default=(0.0, ""))


def _of_agent(device: Resource) -> float:
    """Return the time that the agent's own parameters allow, 0 where none is given."""
    names = ("power_timeout", "power_wait", "login_timeout", "delay")
    return sum(seconds(device.parameters.get(name, "")) for name in names)


FEEDS = ("vmha-rack", "rack", "power", "power-feed", "feed")


@check(
    "bmc-on-shared-power",
    "A BMC is the only fence device on shared power",
    Severity.WARNING,
    "A BMC has no power if its server has none. If the power of several nodes "
    "fails, no other device can prove that they are off, and their guests stay down "
    "until somebody confirms it.",
    "Add a second level with another power supply: a switched power strip, sbd on "
    "shared storage, or a watchdog (vmha setup --watchdog).",
    (CIB,),
)
def bmc_on_shared_power(evidence: Evidence) -> Iterator[Finding]:
    """Look at nodes that share a rack or feed and have nothing but their BMC."""
    cib = evidence.cib
    feeds = _feeds(evidence)
    sharing = Counter(feeds.values())
    for node, feed in sorted(feeds.items()):
        ways = devices.ways(cib, node)
        only_bmc = bool(ways) and all(any(map(devices.is_bmc, way)) for way in ways)
        if only_bmc and sharing[feed] > 1 and not devices.resets_itself(cib, node):
            text = (
                f"only its BMC can fence it, and {feed} supplies power to "
                f"{sharing[feed]} nodes: without that power the BMC is dead too, and "
                "fencing never succeeds"
            )
            yield Finding(f"node {node}", text)


def _feeds(evidence: Evidence) -> Mapping[str, str]:
    """Return what each node shares with others: its rack or power feed."""
    found: dict[str, str] = {}
    if evidence.file:
        for entry in evidence.file.nodes:
            if entry.rack:
                found[entry.name] = f"rack {entry.rack}"
    for node in evidence.cib.nodes:
        attributes = evidence.cib.node_attributes(node)
        for name in FEEDS:
            if attributes.get(name, node) != node:
                found.setdefault(node, f"{name} {attributes[name]}")
    return found


@check(
    "two-node-race",
    "Two nodes may fence each other",
    Severity.ERROR,
    "If the link between two nodes fails, both have quorum and fence each other. "
    "Without a delay for one of them, both may go down with all guests.",
    "Apply the cluster file (vmha apply), or as docs/how-to/tie-break.md describes "
    "for two nodes: set priority-fencing-delay, and priorities for the guests and one "
    "of the devices; or use a quorum device.",
    (CIB,),
)
def two_node_race(evidence: Evidence) -> Iterator[Finding]:
    """Look for anything that lets one of two nodes shoot first."""
    if len(evidence.members) != tiebreak.NODES or _has_arbiter(evidence):
        return
    cib = evidence.cib
    delays = {_base(device) for device in cib.devices}
    is_random = any(device.parameters.get("pcmk_delay_max") for device in cib.devices)
    if not cib.devices or len(delays) > 1 or is_random:
        return
    wait_s = seconds(cib.option(tiebreak.OPTION) or "")
    if not wait_s:
        text = "two nodes without a delay: if their link fails, they fence each other"
        yield Finding("the cluster", text)
        return
    if not any(number(device.meta.get("priority", "0")) for device in cib.devices):
        text = (
            "no fence device has a priority: if the guests of both nodes are equally "
            "important and their link fails, they fence each other"
        )
        yield Finding("the cluster", text, Severity.WARNING)
    for device in cib.devices:
        is_counted = number(device.meta.get("priority", "0"))
        if is_counted and not seconds(device.meta.get("failure-timeout", "")):
            text = (
                "after a failed start it can stay stopped for 10 minutes, in which its "
                "priority decides no tie: run vmha apply, or set its failure-timeout "
                f"to {tiebreak.RETRY_S}s"
            )
            yield Finding(f"fence device {device.id}", text, Severity.WARNING)
    yield from _too_short(evidence, wait_s)


def _too_short(evidence: Evidence, wait_s: float) -> Iterator[Finding]:
    """Compare the time that a node waits with the last fencing of the other one."""
    for _, fencing in evidence.parts("fencing"):
        for node, took_s in fencing.numbers("fenced_s").items():
            if tiebreak.is_too_short(wait_s, took_s):
                text = (
                    f"its last fencing took {duration(took_s)}, but it waits only "
                    f"{duration(round(wait_s), exact=True)} before it fences the "
                    f"other node: set quorum.tie_break_s to {tiebreak.wait_s(took_s)}"
                )
                yield Finding(f"node {node}", text, Severity.WARNING)


def _base(device: Resource) -> str:
    """Return a device's fixed delay, as text: it may be a map of nodes."""
    own = device.parameters.get("pcmk_delay_base") or device.parameters.get("delay")
    return own or "0"


def _has_arbiter(evidence: Evidence) -> bool:
    if evidence.file is not None and evidence.file.qdevice is not None:
        return True
    parts = evidence.parts("corosync")
    return any(corosync.flag("qdevice") for _, corosync in parts)


OPTION = "concurrent-fencing"
ON_BY_DEFAULT = 3  # Pacemaker's version from which the option is true by default


@check(
    "fencing-in-turn",
    "Dead nodes are fenced one after the other",
    Severity.WARNING,
    "Pacemaker 2 fences one node at a time unless concurrent-fencing is true. If "
    "one controller does not answer, the guests of all other dead nodes wait, too.",
    "Run vmha apply. Without a cluster file: pcs property set concurrent-fencing=true.",
    (CIB,),
)
def fencing_in_turn(evidence: Evidence) -> Iterator[Finding]:
    """Look for the option; of two nodes only one can be fenced."""
    cib = evidence.cib
    value = cib.option(OPTION)
    if len(cib.nodes) <= 2 or is_true(value):
        return
    major = (cib.option("dc-version") or "").partition(".")[0]
    if value is None and major.isdigit() and int(major) >= ON_BY_DEFAULT:
        return
    text = f"{OPTION} is {value or 'not set'}: a second dead node waits for the first"
    yield Finding("the cluster", text)
