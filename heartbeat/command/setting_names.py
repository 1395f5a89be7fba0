"""What an administrator calls the facts of ``apply.difference``. Pure."""

from __future__ import annotations

from vmha.heartbeat.text.sizes import MIB, size

NAMES = {
    "utilization cpu": "processors that the cluster counts",
    "utilization hv_memory": "memory that the cluster counts",
    "parameter config": "definition",
    "parameter domain": "name in libvirt",
    "parameter pcmk_host_list": "fences",
    "parameter pcmk_host_map": "fences, with their ports",
    "parameter pcmk_delay_base": "delay before fencing",
    "meta target-role": "wanted state",
    "meta is-managed": "managed by the cluster",
    "meta allow-migrate": "can move live",
    "meta migration-threshold": "failures after which it leaves a node",
    "meta resource-stickiness": "weight of staying on its node",
    "meta vmha-size": "processors and MiB of memory",
    "meta vmha-answers": "service",
    "meta vmha-backup-folder": "folder for backups",
    "meta vmha-backup-at": "time of day for backups",
    "meta vmha-backup-every-h": "hours between backups",
    "meta vmha-backup-rpo-h": "greatest age of the newest backup, in hours",
    "meta vmha-backup-keep-last": "latest backups that are kept",
    "meta vmha-backup-keep-daily": "daily backups that are kept",
    "meta vmha-backup-keep-weekly": "weekly backups that are kept",
    "meta vmha-backup-keep-monthly": "monthly backups that are kept",
    "meta vmha-replica-every-s": "seconds between updates of the replica",
    "meta vmha-replica-rpo-s": "greatest lag of the replica, in seconds",
    "operation start timeout": "time limit for a start",
    "operation start start-delay": "delay of its start",
    "operation stop timeout": "time limit for a stop",
    "operation migrate_to timeout": "time limit for a live move",
    "operation monitor interval": "time between checks",
    "option stonith-enabled": "fencing",
    "option concurrent-fencing": "fence several nodes at once",
    "option priority-fencing-delay": "head start of the more important node in a split",
    "option no-quorum-policy": "guests without quorum",
    "option migration-limit": "live moves at once on a node",
    "option placement-strategy": "placement of guests",
    "option batch-limit": "actions at once in the cluster (0 is automatic)",
    "option node-action-limit": "actions at once on a node (0 is automatic)",
    "option load-threshold": "load at which the cluster slows its actions",
    "option node-health-base": "weight of a healthy node",
    "option node-health-strategy": "weighing of the nodes' health",
    "option transition-delay": "delay before each decision",
}
VALUES = {"true": "yes", "false": "no", "utilization": "by free capacity"}


def name_of(fact: str) -> str:
    """Return a fact's name; a parameter keeps the one that the cluster file has."""
    if fact in NAMES:
        return NAMES[fact]
    kind, _, name = fact.partition(" ")
    if kind not in ("parameter", "meta", "attribute", "option"):
        return fact
    return name.removeprefix("vmha-")


def value_of(fact: str, value: str | None) -> str:
    """Return a fact's value with its unit."""
    if value is None:
        return "not set"
    if fact == "utilization hv_memory" and value.isdecimal():
        return size(int(value) * MIB, exact=True)
    return VALUES.get(value, value) if fact in NAMES else value
