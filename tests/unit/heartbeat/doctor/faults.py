"""The faults that the doctor has to find: for each check, ways to make a patient ill.

A row is what is done to a healthy cluster, and words that the finding then has.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lab.clusters.patient import NODES, UUIDS, Patient
from lxml import etree
from unit.heartbeat.doctor.backup_faults import BACKUPS
from unit.heartbeat.doctor.ceph_faults import CEPH
from unit.heartbeat.doctor.corosync_faults import COROSYNC
from unit.heartbeat.doctor.fencing_faults import FENCING
from unit.heartbeat.doctor.health_faults import HEALTH
from unit.heartbeat.doctor.lock_faults import LOCKS
from unit.heartbeat.doctor.mirror_faults import MIRRORS
from unit.heartbeat.doctor.moving_faults import MOVING
from unit.heartbeat.doctor.recovery_faults import RECOVERY
from unit.heartbeat.doctor.replica_faults import REPLICAS
from unit.heartbeat.doctor.rule_faults import RULES
from unit.heartbeat.doctor.shutdown_faults import SHUTDOWN
from unit.heartbeat.doctor.throttle_faults import THROTTLE

from vmha.heartbeat.forecast.outcome import Outcome, Plan, Unplaced

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping


def no_margin(ill: Patient) -> None:
    down = Outcome(("n1",), {}, (Unplaced("db1", "capacity", "It needs more."),))
    ill.plan = Plan(0, (), (down,), {}, {})


def gone(ill: Patient, node: str) -> None:
    state = ill.one(f"status/node_state[@uname='{node}']")
    state.set("in_ccm", "false")
    state.set("crmd", "offline")


def host_processors(ill: Patient) -> None:
    for node in NODES:
        ill.tell(node, "guests", "guests", "web1", "has_host_cpu", value=True)
        model = "EPYC" if node == "n1" else "Skylake-Server"
        ill.tell(node, "libvirt", "processor", value=model)


def old_agent(ill: Patient) -> None:
    ill.primitive("web1").set("provider", "heartbeat")
    ill.primitive("web1").set("type", "VirtualDomain")


def one_ring(ill: Patient) -> None:
    for node in NODES:
        ill.tell(node, "corosync", "links", value=1)


def shared_disks(ill: Patient) -> None:
    ill.tell(
        "n2", "guests", "guests", "web1", "shared_disks", value=["/srv/web1.qcow2"]
    )


def same_definition(ill: Patient) -> None:
    path = ".//primitive[@id='{}']/instance_attributes/nvpair[@name='config']"
    shared = str(ill.one(path.format("web1")).get("value"))
    ill.one(path.format("db1")).set("value", shared)


def same_uuid(ill: Patient) -> None:
    ill.tell("n2", "guests", "guests", "db1", "uuid", value=UUIDS["web1"])
    ill.tell("n2", "guests", "guests", "web1", "uuid", value=UUIDS["web1"])


def twice(ill: Patient) -> None:
    ill.facts["n1"]["libvirt"]["domains"].append(
        {"name": "web1", "uuid": UUIDS["web1"], "active": True, "running": True}
    )


def unnoticed(ill: Patient) -> None:
    here = ill.facts["n2"]["libvirt"]["domains"]
    (domain,) = [one for one in here if one["uuid"] == UUIDS["web1"]]
    here.remove(domain)
    ill.facts["n1"]["libvirt"]["domains"].append(domain)


def no_listener(ill: Patient) -> None:
    ill.drop("configuration/resources/clone")


def stopped_listener(ill: Patient) -> None:
    where = "status/node_state[@uname='n2']//lrm_resource[@id='vmha-guest-watch']/*"
    for operation in ill.cib.findall(where):
        if operation.get("interval") == "0":
            operation.set("operation", "stop")


def racing(ill: Patient) -> None:
    unit = {"active": "active", "enabled": "enabled", "after": []}
    ill.tell("n3", "units", "units", "libvirt-guests", value=unit)


def slow_migration(ill: Patient) -> None:
    ill.timeout("web1", "migrate_to", "10s")
    ill.parameter("web1", "migration_speed", "100")


def slow_token(ill: Patient) -> None:
    ill.tell("n2", "corosync", "token_ms", value=3650)
    ill.tell("n2", "corosync", "consensus_ms", value=4380)


def _node_attribute(ill: Patient, node: str, name: str, value: str) -> None:
    found = ill.one(f".//nodes/node[@uname='{node}']/instance_attributes")
    etree.SubElement(found, "nvpair", id=f"{node}-{name}", name=name, value=value)


def _on_fail(ill: Patient, guest: str, operation: str, value: str) -> None:
    path = f".//primitive[@id='{guest}']/operations/op[@name='{operation}']"
    ill.one(path).set("on-fail", value)


def switched_off_stop(ill: Patient) -> None:
    _on_fail(ill, "web1", "stop", "ignore")
    ill.one(".//primitive[@id='web1']/operations/op[@name='stop']").set("enabled", "no")


def old_ignored_stop(ill: Patient) -> None:
    old_agent(ill)
    _on_fail(ill, "web1", "stop", "ignore")


def template_that_ignores(ill: Patient) -> None:
    guest = ill.primitive("web1")
    words = ("class", "provider", "type")
    named = {word: str(guest.attrib.pop(word)) for word in words}
    template = etree.Element("template", {"id": "t", **named})
    guest.addprevious(template)
    template.append(ill.one(".//primitive[@id='web1']/operations"))
    ill.one(".//template/operations/op[@name='stop']").set("on-fail", "ignore")
    guest.set("template", "t")


def set_of_an_operation(ill: Patient) -> None:
    stop = ill.one(".//primitive[@id='db1']/operations/op[@name='stop']")
    meta = etree.SubElement(stop, "meta_attributes", id="s")
    etree.SubElement(meta, "nvpair", id="s1", name="on-fail", value="ignore")


def ignored_by_default(ill: Patient, *conditions: tuple[str, dict[str, str]]) -> None:
    """Let op_defaults ignore failures, by a rule where there are conditions."""
    defaults = etree.SubElement(ill.one("configuration"), "op_defaults")
    meta = etree.SubElement(defaults, "meta_attributes", id="od")
    if conditions:
        rule = etree.SubElement(meta, "rule", id="or", score="INFINITY")
        for number, (tag, words) in enumerate(conditions):
            etree.SubElement(rule, tag, {"id": f"e{number}", **words})
    etree.SubElement(meta, "nvpair", id="od1", name="on-fail", value="ignore")


def ignored_by_rule(ill: Patient) -> None:
    words = {"class": "ocf", "provider": "vmha", "type": "VirtualMachine"}
    ignored_by_default(
        ill, ("op_expression", {"name": "stop"}), ("rsc_expression", words)
    )


def _unmanaged(ill: Patient, guest: str) -> None:
    ill.drop(f".//primitive[@id='{guest}']//nvpair[@name='written-by']")
    ill.meta(guest, "is-managed", "false")


def _default(ill: Patient, name: str, value: str) -> None:
    whole = ill.one("configuration")
    defaults = etree.SubElement(whole, "rsc_defaults")
    meta = etree.SubElement(defaults, "meta_attributes", id="d")
    etree.SubElement(meta, "nvpair", id="d1", name=name, value=value)


FAULTS: Mapping[str, list[tuple[Callable[[Patient], object], str]]] = {
    **FENCING,
    **SHUTDOWN,
    **CEPH,
    **MIRRORS,
    **REPLICAS,
    "no-quorum-policy": [(lambda p: p.option("no-quorum-policy", "ignore"), "ignore")],
    "node-down": [(lambda ill: gone(ill, "n3"), "not in the cluster")],
    "single-ring": [
        (one_ring, "one link"),
        (
            lambda ill: ill.tell(
                "n1", "corosync", "links_down", value=["link 1 to n2"]
            ),
            "its link 1 to n2 is down",
        ),
    ],
    "corosync-token": [
        (
            lambda ill: ill.tell("n1", "corosync", "latency_max_ms", value=900.0),
            "a dead node is detected after 3.6 s",
        ),
        (
            lambda ill: ill.tell("n1", "corosync", "pause_max_ms", value=700.0),
            "token is 1650 ms, but this node needs 2820",
        ),
        (
            lambda ill: ill.tell("n1", "corosync", "pause_max_ms", value=300.0),
            "its links may go down after 225",
        ),
        (
            lambda ill: ill.tell("n2", "corosync", "token_ms", value=300),
            "token is 300 ms, but this node needs 500",
        ),
        (
            lambda ill: ill.tell("n2", "corosync", "consensus_ms", value=1000),
            "every membership is formed twice",
        ),
        (slow_token, "after 8 s; vmha timing measures whether less is possible"),
    ],
    **THROTTLE,
    "corosync-priority": [
        (
            lambda ill: ill.tell("n3", "corosync", "realtime", value=False),
            "waits for a processor like any other program",
        ),
    ],
    "clock-difference": [
        (lambda ill: ill.offsets.update(n2=-7.5), "7.5 s behind"),
        (
            lambda ill: ill.tell("n1", "time", "synchronised", value=False),
            "is not synchronized",
        ),
    ],
    "option-unknown": [
        (lambda ill: ill.option("stonith-enable", "true"), "stonith-enable is set")
    ],
    "maintenance": [
        (lambda ill: ill.option("maintenance-mode", "true"), "maintenance-mode is on"),
        (lambda ill: _node_attribute(ill, "n1", "standby", "on"), "on standby"),
        (
            lambda ill: _node_attribute(ill, "n1", "vmha-maintenance", "{}"),
            "vmha maintain has not ended",
        ),
        (lambda ill: _unmanaged(ill, "web1"), "Pacemaker does not restart it"),
        (
            lambda ill: ill.meta("web1", "is-managed", "false"),
            "guest web1: it is not managed",
        ),
        (
            lambda ill: _default(ill, "is-managed", "false"),
            "the cluster: is-managed is false by default",
        ),
        (
            lambda ill: _default(ill, "maintenance", "true"),
            "maintenance is on by default",
        ),
        (
            lambda ill: ill.option("is-managed-default", "false"),
            "is-managed is false by default",
        ),
    ],
    "stop-all": [
        (
            lambda ill: ill.option("stop-all-resources", "true"),
            "stop-all-resources is true",
        ),
        (
            lambda ill: _default(ill, "target-role", "Stopped"),
            "target-role is Stopped by default",
        ),
    ],
    "libvirt-guests": [(racing, "does not wait")],
    "placement-strategy": [
        (lambda ill: ill.option("placement-strategy", "default"), "is default"),
        (lambda ill: ill.drop(".//nvpair[@name='placement-strategy']"), "is default"),
    ],
    "node-capacity": [
        (
            lambda ill: ill.drop(".//nodes/node[@uname='n2']/utilization"),
            "no cpu and no hv_memory",
        )
    ],
    "guest-utilization": [
        (
            lambda ill: ill.drop(
                ".//primitive[@id='web1']/utilization/nvpair[@name='hv_memory']"
            ),
            "Pacemaker assumes 0",
        )
    ],
    "failure-margin": [
        (no_margin, "without n1: db1 stays down"),
    ],
    **RULES,
    **HEALTH,
    **BACKUPS,
    **LOCKS,
    **RECOVERY,
    **COROSYNC,
    "leftover-move": [
        (
            lambda ill: ill.constraint(
                "rsc_location",
                id="cli-prefer-web1",
                rsc="web1",
                role="Started",
                node="n1",
                score="INFINITY",
            ),
            "returns to n1",
        )
    ],
    "file-warnings": [
        (lambda ill: ill.in_file(warnings=("rule 1 names db1",)), "rule 1 names db1")
    ],
    "running-twice": [(twice, "runs on n1 and on n2")],
    "guest-held": [
        (
            lambda ill: ill.meta("db1", "vmha-exchange", "backup revert db1"),
            "run vmha backup revert db1",
        )
    ],
    "guest-shared": [
        (same_definition, "the same as web1"),
        (same_uuid, "UUID "),
    ],
    "running-unnoticed": [(unnoticed, "it runs on n1, but the cluster shows it as")],
    "dead-guest-late": [
        (no_listener, "the cluster: without ocf:vmha:GuestWatch"),
        (stopped_listener, "guest web1: n2 has no listener"),
    ],
    "failure-ignored": [
        (switched_off_stop, "guest web1: its stop has on-fail=ignore"),
        (
            lambda ill: _on_fail(ill, "web1", "stop", "ignore"),
            "guest web1: its stop has on-fail=ignore: if its stop fails",
        ),
        (old_ignored_stop, "guest web1: its stop has on-fail=ignore"),
        (template_that_ignores, "guest web1: its stop has on-fail=ignore"),
        (set_of_an_operation, "guest db1: its stop has on-fail=ignore"),
        (
            ignored_by_default,
            "the cluster: op_defaults set on-fail=ignore for the stop of db1, web1",
        ),
        (ignored_by_rule, "op_defaults set on-fail=ignore for the stop of db1, web1"),
        (
            lambda ill: _on_fail(ill, "web1", "monitor", "ignore"),
            "if its monitor fails, the guest counts as running",
        ),
        (
            lambda ill: _on_fail(ill, "web1", "start", "block"),
            "if its start fails, the guest is blocked",
        ),
    ],
    "autostart": [
        (
            lambda ill: ill.facts["n2"]["libvirt"]["domains"][0].update(autostart=True),
            "libvirt on n2 starts it",
        )
    ],
    "guest-definition": [
        (lambda ill: ill.lacks("n3", "web1", "definition", "no file"), "on n3: no file")
    ],
    "guest-storage": [
        (lambda ill: ill.lacks("n3", "web1", "disks", "/x is not there"), "on n3: /x"),
        (lambda ill: ill.lacks("n3", "web1", "pools", "pool p is off"), "pool p"),
    ],
    "guest-network": [
        (lambda ill: ill.lacks("n1", "db1", "networks", "network lan is not"), "lan")
    ],
    "guest-machine": [
        (lambda ill: ill.lacks("n1", "db1", "machine", "no pc-q35-8.2"), "q35"),
        (lambda ill: ill.lacks("n1", "db1", "cpu", "the processor lacks"), "lacks"),
        (host_processors, "the nodes have EPYC and Skylake-Server"),
    ],
    **MOVING,
    "guest-paused": [
        (lambda ill: ill.attribute("n2", "vmha-paused-web1", "no_space"), "is full")
    ],
    "file-copies": [(lambda ill: ill.holders.update(n2=False), "lacks")],
    "alerts-unsent": [(lambda ill: setattr(ill, "undelivered", ("n2 is",)), "n2 is")],
    "xml-drift": [
        (
            lambda ill: ill.tell("n2", "guests", "guests", "web1", "hash", value="x"),
            "on n1, n3 differs from that on n2",
        )
    ],
    "guest-timeouts": [
        (lambda ill: ill.timeout("web1", "stop", "20s"), "timeout of stop is 20 s"),
        (slow_migration, "timeout of migrate_to is 10 s; 4 GiB"),
    ],
    "disk-locks": [(shared_disks, "web1 have shared disks")],
    "virtualdomain-leftovers": [
        (old_agent, "still a VirtualDomain"),
        (lambda ill: ill.parameter("web1", "snapshot", "/snap"), "parameter snapshot"),
    ],
}
