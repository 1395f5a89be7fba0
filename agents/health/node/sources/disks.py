"""Disks that report their own failure, read by smartctl (ATA, SAS and NVMe).

Each disk is asked by itself, because one that dies may not answer. Disks of a storage
array are left to the array. Source of the JSON: smartctl 7 (json.h, scsiprint.cpp,
nvmeprint.cpp). A disk that could not be asked has no ``smart_status``.
"""

from __future__ import annotations

from vmha.agents.health.node.findings import (
    DISK,
    LEAVE,
    NO_NEW_GUESTS,
    SELDOM_S,
    TEMPERATURE,
    Finding,
    Report,
    Source,
)
from vmha.agents.health.node.sources import paths, raid
from vmha.agents.protocol.errors import AgentError, NotInstalled, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

VALID_S = 300.0
ANSWERS_S = 20.0  # a disk that stands still needs ten to start
TIMEOUT_S = 280.0
# Critical warnings (NVM Express, SMART log).
HOT_NVME, UNRELIABLE_NVME = 0b10, 0b100
RATED_LIFE = 100  # percent
HOT_SCSI = (0x0B, 0x01)  # additional sense code and qualifier (SPC): too hot


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Ask each disk for its health."""
    del values, notes
    try:
        listed = _answer(machine, ["--scan"]).get("devices", [])
    except NotInstalled as error:
        return Report(unknown=str(error), valid_s=SELDOM_S)
    except AgentError as error:
        return Report(unknown=str(error), valid_s=VALID_S)
    # All disks of a RAID controller have its name; only their types differ.
    disks = [(str(one.get("name")), str(one.get("type"))) for one in listed]
    disks += [(f"/dev/{name}", "nvme") for name in machine.names("sys/class/nvme")]
    findings = []
    silent = []
    for device, kind in dict.fromkeys(disks):
        # No comma: it separates the entries of verdict_limits.
        disk = f"{device} {kind.replace(',', ' ')}" if "," in kind else device
        blocks = _blocks(machine, device)
        if any(paths.is_path(machine, block) for block in blocks):
            continue
        try:
            answer = _answer(machine, _question(device, kind))
        except AgentError:
            silent.append(disk)
            continue
        if "smart_status" not in answer:
            silent.append(disk)
        behind = [raid.protects(machine, one) for one in blocks]
        is_spare = "," in kind or (bool(behind) and all(behind))
        findings += judge(answer, disk, is_spare)
    unknown = f"no health status of {', '.join(silent)}" if silent else ""
    return Report(findings, unknown, valid_s=VALID_S)


def _question(device: str, kind: str) -> list[str]:
    """Return smartctl's arguments for a disk of its scan.

    The scan opens no disk, so a dying one cannot stop it. It calls every /dev/sdX scsi,
    and that type would switch off the detection of SATA (os_linux.cpp).
    """
    more = ["--attributes"] if kind == "nvme" else []
    typed = [] if kind == "scsi" else [f"--device={kind}"]
    return ["--info", "--health", *more, *typed, device]


def judge(answer: dict[str, Any], disk: str, is_spare: bool) -> list[Finding]:
    """Judge a disk by smartctl's answer.

    ``is_spare``: a RAID keeps the data if the disk fails.
    """
    status = answer.get("smart_status") or {}
    if status.get("passed", True):
        return []
    name = f"{disk} ({answer.get('model_name') or answer.get('scsi_model_name')})"
    scsi = status.get("scsi") or {}
    is_hot = (status.get("nvme") or {}).get("value") == HOT_NVME or (
        (scsi.get("asc"), scsi.get("ascq")) == HOT_SCSI
    )
    if is_hot:
        text = f"{name} is too hot"
        return [Finding(TEMPERATURE, disk, NO_NEW_GUESTS, text)]
    if _is_only_worn(answer):
        text = f"{name} has been written more than it is rated for"
        return [Finding(DISK, disk, NO_NEW_GUESTS, text)]
    text = f"{name} reports that it is failing"
    return [Finding(DISK, disk, NO_NEW_GUESTS if is_spare else LEAVE, text)]


def _is_only_worn(answer: dict[str, Any]) -> bool:
    """Return whether an NVMe disk only warns because of its age.

    Samsung's disks call themselves unreliable when they have reached their rated life.
    As long as they have spare blocks, that is no failure (smartmontools, issue 537).
    """
    log = answer.get("nvme_smart_health_information_log") or {}
    return (
        log.get("critical_warning") == UNRELIABLE_NVME
        and log.get("percentage_used", 0) >= RATED_LIFE
        and log.get("available_spare", 0) > log.get("available_spare_threshold", 0)
        and not log.get("media_errors")
    )


def _answer(machine: Machine, words: list[str]) -> dict[str, Any]:
    """Return smartctl's answer; raises Unreachable if it is none."""
    import json

    done = machine.run(["smartctl", "--json=c", *words], ANSWERS_S)
    try:
        answer = json.loads(done.stdout)
    except ValueError as error:
        raise Unreachable("smartctl printed no JSON") from error
    if not isinstance(answer, dict):
        raise Unreachable("smartctl printed other JSON than expected")
    return answer


def _blocks(machine: Machine, disk: str) -> list[str]:
    """Return the block devices of a disk: those of /dev/nvme0 are nvme0n1 and so on."""
    name = disk.rpartition("/")[2]
    named = machine.names("sys/block")
    return [one for one in named if one == name or one.startswith(f"{name}n")]


SOURCE = Source("disks", look, timeout_s=TIMEOUT_S)
