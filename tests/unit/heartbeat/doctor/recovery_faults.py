"""The faults that delay a recovery, or that strike later (see ``faults``)."""

from __future__ import annotations

from lab.clusters.patient import NODES

from vmha.heartbeat.records.outlook import FILESYSTEM, Certificate, HostDevice, Space

SHARE = Space(FILESYSTEM, "/srv/guests", 96, 4, True, ("web1",), stage="urgent")
CARD = HostDevice("web1", "PCI device 0000:3b:00.0", True, "10de:1eb8")


def without(*names):
    def cause(ill):
        for name in names:
            ill.drop(f".//primitive[@id='web1']//nvpair[@name='{name}']")

    return cause


def seeing(part, item, nodes=NODES):
    def cause(ill):
        for node in nodes:
            ill.tell(node, "outlook", part, value=[item._asdict()])

    return cause


def another_card(ill):
    seeing("devices", CARD)(ill)
    seeing("devices", CARD._replace(model="8086:1572"), ["n3"])(ill)


def measured_boot(ill):
    facts = ill.facts["n1"]["guests"]["guests"]["web1"]
    facts.update(has_panic=False, panic_obstacle="its boot is measured")


def stopped_timer(ill):
    ill.tell("n2", "units", "units", "vmha-recover", "active", value="inactive")


RECOVERY = {
    "failed-actions": [
        (lambda ill: ill.failure("web1", "n1", "start", "no such disk"), "no such disk")
    ],
    "guest-defaults": [
        (without("migration_transport"), "vmha edit"),
        (without("panic_device"), "no panic device"),
        (without("hang_policy"), "hangs. Run: vmha apply"),
        (without("OCF_CHECK_LEVEL"), "hangs. Run: vmha apply"),
        (without("migration-threshold"), "keeps crashing"),
        (measured_boot, "vmha adds none"),
    ],
    "storage-unguarded": [(seeing("spaces", SHARE), "guest web1: /srv/guests")],
    "timer-stopped": [(stopped_timer, "node n2: vmha-recover.timer")],
    "storage-filling": [(seeing("spaces", SHARE), "96 % full")],
    "certificate-expiry": [
        (seeing("certificates", Certificate("bmc", "fencing", 1.701e9)), "expires in"),
        (seeing("certificates", Certificate("bmc", "fencing", 1.6e9)), "expired"),
    ],
    "guest-passthrough": [
        (seeing("devices", CARD._replace(is_present=False), ["n2"]), "start on n2"),
        (another_card, "8086:1572 on n3"),
    ],
}
