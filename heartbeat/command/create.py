"""``vmha create``: a new guest from a cloud image, an ISO or another platform."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import amounts, consent, difference, disks, seed, terminal
from vmha.heartbeat.command.add import HOST_GROUP, add_answers
from vmha.heartbeat.command.repetition import Once
from vmha.heartbeat.command.resize import count, mib
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB, of_mib, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.create import Created, CreatePlan
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.create.source import Source
    from vmha.heartbeat.operation.context import Context

DESCRIPTION = """\
Make a guest on shared storage, add it to the cluster and its file, and start it. vmha
chooses hardware that all nodes can run, shows the plan, and asks for confirmation. An
image is copied; an ISO must be on storage that all nodes have. Windows gets UEFI with
Secure Boot and a TPM.

Without --storage it goes to the cluster file's default storage, or else the mirror of
vmha setup --mirror, the file's only storage, or the folder of the other guests.

If it fails, it deletes what it has made. If it was killed, run it again on any node.

Exit codes: 0 the guest runs, or is made with --no-start; 1 refused, or it does not
start; 2 it was not made."""
EXAMPLES = """\
  vmha create db1 --image debian.qcow2 --memory 8G --disk 40G --ssh-key id_ed25519.pub
  vmha create win1 --iso /srv/guests/windows-11.iso --disk 100G
  vmha create web1 --image debian.qcow2 --network br0,vlan=20 --node node2
  vmha create wiki --from wiki.ova"""
ANSWERS_S = 120


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("name", metavar="NAME", help="the name of the new guest")
    source = parser.add_mutually_exclusive_group(required=True)
    text = "a qcow2 or raw disk to copy; it may be compressed"
    source.add_argument("--image", action=Once, metavar="FILE", help=text)
    source.add_argument("--iso", action=Once, metavar="FILE", help="an installer")
    text = "a guest that is shut down: .ova, .ovf, .vmx, .vmdk, .vhdx, Proxmox's .conf"
    source.add_argument(
        "--from", dest="foreign", action=Once, metavar="FILE", help=text
    )
    text = "with --from: copy the disks as they are, without virt-v2v"
    parser.add_argument("--no-convert", action="store_true", help=text)
    text = "with --from: where a disk, file or Proxmox storage is, or none; repeatable"
    parser.add_argument(
        "--map", type=_place, metavar="NAME=PATH", action="append", help=text
    )
    _add_hardware(parser)
    text = "for cloud-init: public keys of the image's user; can be repeated"
    parser.add_argument("--ssh-key", metavar="FILE", action="append", help=text)
    text = "the same, with the public keys themselves instead of a file"
    parser.add_argument("--ssh-key-text", metavar="KEY", action="append", help=text)
    text = "for cloud-init: user data"
    parser.add_argument("--user-data", action=Once, metavar="FILE", help=text)
    seed.add_address(parser)
    parser.add_argument("--description", metavar="TEXT", help="what the guest is for")
    text = "a class of the cluster file"
    parser.add_argument("--class", dest="guest_class", metavar="CLASS", help=text)
    parser.add_argument("--host-group", metavar="GROUP", help=HOST_GROUP)
    text = "start it on this node, which it then prefers"
    parser.add_argument("--node", action=Once, metavar="NODE", help=text)
    text = "leave it stopped, until vmha start"
    parser.add_argument("--no-start", action="store_true", help=text)
    add_answers(parser)
    text = "the cluster file (default: ./vmha.yaml, else the cluster's own)"
    parser.add_argument("--file", metavar="PATH", help=text)
    text = (
        f"wait up to S until it answers (default: {ANSWERS_S} with cloud-init, else 0)"
    )
    parser.add_argument("--wait", type=amounts.wait, metavar="S", help=text)
    parser.add_argument("--force", action="store_true", help="accept the objections")
    difference.add_no_restart(parser)
    consent.add(parser)
    disks.add_dry_run(parser)
    difference.add_output(parser)


def _add_hardware(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--cpu", type=count, metavar="N", help="number of processors")
    parser.add_argument("--memory", type=mib, metavar="SIZE", help="in MiB, or as 8G")
    text = "the size of the first disk, as 40G; repeat it for more disks"
    parser.add_argument(
        "--disk", type=_bytes, metavar="SIZE", action="append", help=text
    )
    text = "a storage of the cluster file, mirror, or the path of a shared folder"
    parser.add_argument("--storage", "--disks", metavar="STORAGE", help=text)
    text = "BRIDGE, BRIDGE,vlan=TAG, a network of libvirt, or none; once for each card"
    parser.add_argument("--network", metavar="NAME", action="append", help=text)
    text = "chooses the hardware (default: windows for an ISO of Microsoft)"
    parser.add_argument("--os", type=str.lower, choices=("linux", "windows"), help=text)
    text = "default: bios, for Windows secure-boot"
    parser.add_argument(
        "--firmware", type=str.lower, choices=("bios", "uefi", "secure-boot"), help=text
    )
    text = "give it a TPM 2.0 (default: only for Windows)"
    parser.add_argument("--tpm", type=str.lower, choices=("yes", "no"), help=text)


def _bytes(text: str) -> int:
    return mib(text, None) * MIB


def _place(text: str) -> tuple[str, str]:
    name, _, path = text.partition("=")
    if not (name and path):
        raise argparse.ArgumentTypeError(f"{text!r} is not NAME=PATH, as scsi0=a.raw")
    return name, path


def _source(arguments: argparse.Namespace, context: Context) -> Source:
    from vmha.heartbeat.guests.create import cloud_init
    from vmha.heartbeat.guests.create.media import Image, Installer
    from vmha.heartbeat.guests.foreign.source import Foreign

    if arguments.foreign is None and (arguments.map or arguments.no_convert):
        raise BadUsage("--map and --no-convert need --from", "--from")
    keys = tuple(arguments.ssh_key or ())
    pasted = tuple(arguments.ssh_key_text or ())
    network = seed.network(arguments)
    system = arguments.os or ""
    user_data = arguments.user_data or ""
    if arguments.image is not None:
        given = cloud_init.read(keys, user_data, network, pasted)
        return Image(arguments.image, system, given)
    if keys or pasted or user_data or network:
        raise BadUsage("--ssh-key, --user-data and --address need --image", "--image")
    if arguments.foreign is not None:
        mapped = dict(arguments.map or ())
        converts = not arguments.no_convert
        return Foreign(context, arguments.foreign, mapped, converts, system)
    return Installer(arguments.iso, system)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Make the guest; 1 if that is refused, or it does not start."""
    from vmha.heartbeat.api import create as api

    if arguments.no_start and arguments.wait:
        raise BadUsage("with --no-start there is nothing to wait for", "--wait")
    options = api.Options(
        arguments.name,
        arguments.cpu,
        arguments.memory,
        disks=tuple(arguments.disk or ()),
        networks=tuple(arguments.network or ()),
        storage=arguments.storage or "",
        firmware=arguments.firmware or "",
        has_tpm=arguments.tpm and arguments.tpm == "yes",
        description=arguments.description or "",
        guest_class=arguments.guest_class,
        host_group=arguments.host_group,
        answers=arguments.answers,
        file=arguments.file,
        address=(arguments.address or "").rpartition("/")[0],
        node=arguments.node or "",
        starts=not arguments.no_start,
    )
    has_key = arguments.ssh_key or arguments.ssh_key_text
    is_seeded = has_key or arguments.user_data or arguments.address
    wait_s = ANSWERS_S if arguments.wait is None and is_seeded else arguments.wait
    context = terminal.context(
        arguments, streams, lambda plan: _plan(plan.details, streams)
    )
    limits = api.Limits(arguments.timeout, wait_s, not arguments.no_restart)
    allowed = terminal.consent(arguments, streams)
    outcome = api.create(context, limits, allowed, _source(arguments, context), options)
    if outcome.refusals and arguments.json:
        streams.json(
            {"done": False, "refused": [r.as_json() for r in outcome.refusals]}
        )
        return terminal.NO
    if outcome.refusals:
        return terminal.refused(outcome.refusals, streams)
    if outcome.result is None:
        return disks.dry_run(outcome.plan, arguments, streams)
    design, seen, risk, copies = outcome.result
    is_done = bool(seen.node) or not options.starts
    if options.starts:
        has_waited = bool(wait_s and design.machine.cards)
        text = sentence(outcome.result, has_waited, options.address)
    else:
        text = f"{options.name} is made, and stopped until vmha start {options.name}"
    if arguments.json:
        verdict = {"done": is_done, "survives": not risk, "risk": risk}
        facts = {**api.described(design), **seen._asdict(), "sentence": text}
        streams.json({**verdict, **facts, "mirrored_to": copies})
    with streams.result():
        (streams.line if is_done else streams.say)(text)
    return 0 if is_done else terminal.NO


def _plan(plan: CreatePlan, streams: Streams) -> None:
    machine = plan.design.machine
    files = plan.design.files
    firmware = machine.firmware
    if machine.has_tpm:
        firmware += " and a TPM"
    memory = of_mib(machine.memory_mib)
    streams.line(f"{machine.name}, made from {plan.offer.origin}:")
    streams.line(f"  processors: {machine.cpu}, memory: {memory}, firmware: {firmware}")
    for number, disk in enumerate(machine.disks):
        streams.line(
            f"  disk: {size(disk.size_bytes)}, {disk.bus}, {files.disk(number)}"
        )
    for card in machine.cards:
        tag = f", VLAN {card.vlan}" if card.vlan else ""
        streams.line(f"  card: {card.mac}, {card.model}, {card.network}{tag}")
    for path in plan.offer.reads:
        shown = path if path.isprintable() else repr(path)
        streams.line(f"  reads: {shown} on {plan.node}")
    for remark in filter(None, plan.remarks):
        streams.line(f"  note: {remark}")
    streams.detail(plan.design.xml)
    streams.line()
    if plan.proposal:
        difference.show_plan(plan.proposal, streams, described=machine.name)


def sentence(created: Created, has_waited: bool, expected: str = "") -> str:
    """Return what was observed of the guest, and what the forecast says."""
    name = created.design.machine.name
    seen = created.arrival
    if not seen.node:
        return f"{name} is made, but does not run ({seen.problem}): vmha explain {name}"
    facts = [f"runs on {seen.node}"]
    more = ""
    if seen.answered_s is not None:
        facts.append(
            f"answers at {seen.address} after {duration(round(seen.answered_s))}"
        )
    elif created.design.machine.iso:
        more = f" To install it: vmha console {name} --vnc"
    elif seen.address:
        more = f" Its address {seen.address} does not answer a ping."
    elif has_waited and expected:
        more = f" It has not been seen at {expected} yet: see vmha console {name}"
    elif has_waited:
        more = f" Its address is not known yet: see vmha list, or vmha console {name}"
    if created.risk:
        more = f" It may not survive the loss of a node: {created.risk}.{more}"
    elif not created.copies:
        facts.append("survives the loss of any one node")
    for node, condition in created.copies.items():
        its = "disk is" if len(created.design.machine.disks) == 1 else "disks are"
        more = f" Its {its} mirrored to {node}: {condition.replace('-', ' ')}.{more}"
    if len(facts) > 1:
        facts[-1] = f"and {facts[-1]}"
    return f"{name} {', '.join(facts)}.{more}"
