"""Carries out an edit on this node. It can be repeated, and leaves others' changes.

Called by ``vmha node-hardware --edit``, or in this process on the command's own node.
"""

from __future__ import annotations

import os
import shutil
import stat

from lxml import etree

from vmha.agents.protocol import durable
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.configuration import bounded
from vmha.heartbeat.cluster import checkpoints
from vmha.heartbeat.domain import removed_disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests.resize import cards, definition, layout
from vmha.heartbeat.guests.resize.edits import devices, drives, size
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Edit, EditReply, EditRequest
from vmha.heartbeat.guests.resize.live import Live
from vmha.heartbeat.guests.resize.node import FILE_S, LocalGuest, alone
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.iso import SIGNATURE_AT, SIGNATURES, obstacle

# QEMU cannot take a request to unplug back.
PENDING = (
    "it may still give the disk up later, and then lacks it until its next start. To "
    "remove the disk for that start, add --next-start"
)


def answered(request: EditRequest, deadline: Deadline) -> EditReply:
    """Carry out a request; a failure is part of the answer."""
    edit = request.edit
    try:
        editor = Editor(request, deadline)
        if request.step == kinds.LOOK:
            return editor.look()
        with alone(request.operation, request.step != kinds.DO, deadline):
            if request.step == kinds.IS_TAKEN:
                return EditReply(is_taken=editor.is_taken(edit))
            editor.carry_out(edit)
    except Unreachable as silence:
        return EditReply(silent=str(silence))
    except (AgentError, OSError) as error:
        return EditReply(refused=str(error))
    return EditReply()


class Editor:
    """A guest's definition, images and running drives on this node."""

    def __init__(self, request: EditRequest, deadline: Deadline) -> None:
        self._request = request
        self._source = request.source
        self._deadline = deadline
        self._guest = LocalGuest(request.source, request.uri, deadline)

    def _drives(self) -> dict[str, kinds.Drive]:
        return drives.read(definition.parse(self._guest.text(), self._source))

    def _exists(self, path: str) -> bool:
        """Raise Unreachable if its storage hangs."""
        answers: list[bool] = []
        limit = self._deadline.part(FILE_S)
        bounded(lambda: answers.append(os.path.exists(path)), limit, f"look at {path}")
        return answers[0]

    def look(self) -> EditReply:
        """Return the drives, and what this node has against the request."""
        request = self._request
        root = definition.parse(self._guest.text(), self._source)
        defined = drives.read(root)
        plain = {disk.target for disk in Definition(root).disks if not disk.indirection}
        sizes = {}
        objections = {}
        free_bytes = -1
        for name, drive in defined.items():
            if (
                name in plain
                and name in request.disks
                and drive.path
                and drive.is_written
            ):
                sizes[name] = images.virtual_bytes(drive.path, drive.format)
        if (first := drives.first_image(defined)) and self._exists(defined[first].path):
            free_bytes = shutil.disk_usage(os.path.dirname(defined[first].path)).free
        if request.iso and (flaw := self._flaw(request.iso)):
            objections["iso"] = f"{request.iso} {flaw}"
        elif request.iso:
            sizes[request.iso] = os.path.getsize(request.iso)
        if request.size:
            try:
                size.changed(self._guest.text(), size.read(request.size), self._source)
            except Refused as error:
                objections["size"] = str(error)
        removed = {name: d.source for name, d in removed_disks.read(root).items()}
        for name in request.attached:
            if flaw := self._against_return(root, removed.get(name, "")):
                objections["disk-gone"] = flaw
        memory_kib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 1024
        reply = EditReply(defined, {}, sizes, objections, free_bytes, memory_kib)
        reply = reply._replace(devices=devices.read(root), removed=removed)
        return self._with_running(reply)

    def _with_running(self, reply: EditReply) -> EditReply:
        live = self._guest.running()
        if live is None:
            return reply
        root = live.root()
        return reply._replace(
            running=drives.read(root),
            running_devices=devices.read(root),
            mounted=live.mounted() if self._request.unplugged else {},
        )

    def _against_return(self, root: etree._Element, source: str) -> str:
        """Return why the guest could not start here with a removed disk, or ""."""
        if source.startswith("/") and not self._exists(source):
            return f"{source} no longer exists"
        if source in Definition(root).locations:
            return f"the guest uses {source} under another name now"
        return ""

    def _flaw(self, iso: str) -> str:
        if not (self._exists(iso) and os.path.isfile(iso)):
            return "is missing: put it on storage that all nodes have"
        if reason := obstacle(iso):
            return reason
        with open(iso, "rb") as file:
            file.seek(SIGNATURE_AT)
            return "" if file.read(5) in SIGNATURES else "is not an ISO image"

    def is_taken(self, edit: Edit) -> bool:
        """Return whether the guest has the new size or disk, or data in its image."""
        if edit.kind == kinds.ATTACHMENT:
            return _state(self._guest.live().root(), edit) == edit.after
        if edit.kind == kinds.DISK:
            return edit.name in self._drives()
        if edit.kind == kinds.IMAGE:
            return self._exists(edit.name) and not images.is_blank(edit.name)
        if edit.kind == kinds.GROW:
            drive = self._drives()[edit.name]
            return images.virtual_bytes(drive.path, drive.format) == int(edit.after)
        has = definition.hardware(self._guest.live().root(), self._source)
        after = size.read(edit.after)
        return (has.cpu, has.total_kib) == (after.cpu, after.total_kib)

    def carry_out(self, edit: Edit) -> None:
        """Make it as ``edit.after`` says; raises Refused."""
        if edit.kind == kinds.IMAGE:
            (self._create if edit.after else self._delete)(edit)
        elif edit.kind == kinds.VISIBLE:
            if not self._exists(edit.name):
                folder = os.path.dirname(edit.name)
                raise Refused(f"it does not see the new disk: {folder} is not shared")
        elif edit.kind == kinds.GROW:
            drive = self._drives()[edit.name]
            if _is_due(edit, str(images.virtual_bytes(drive.path, drive.format))):
                if drive.format == images.COPIED:
                    checkpoints.remove_broken_of_stopped(drive.path)
                images.enlarge(drive.path, drive.format, int(edit.after))
        elif edit.is_live:
            with self._guest.undisturbed():
                self._plug(edit)
        elif (text := self._edited(edit)) is not None:
            self._guest.store(text)
            if self._edited(edit) is not None:
                raise Refused(f"{self._source} lacks the change that was written")

    def _create(self, edit: Edit) -> None:
        """Make an image with the owner and mode of the guest's first one."""
        defined = self._drives()
        model = os.stat(defined[drives.first_image(defined)].path)
        with open(edit.name, "xb") as file:
            os.fchown(file.fileno(), model.st_uid, model.st_gid)
            os.fchmod(file.fileno(), stat.S_IMODE(model.st_mode))
            images.create(edit.name, int(edit.after))
            os.fsync(file.fileno())
        durable.sync_name(edit.name)

    def _delete(self, edit: Edit) -> None:
        if not self._exists(edit.name):
            return
        if images.lock(edit.name) or not images.is_blank(edit.name):
            raise Refused(f"{edit.name} is in use or has data, so it is not deleted")
        os.unlink(edit.name)

    def _edited(self, edit: Edit) -> str | None:
        """Return the definition afterwards, None if it is already so."""
        text = self._guest.text()
        root = definition.parse(text, self._source)
        if edit.kind == kinds.SIZE:
            if not _is_due(edit, size.of(definition.hardware(root, self._source))):
                return None
            return size.changed(text, size.read(edit.after), self._source)
        if not _is_due(edit, _state(root, edit)):
            return None
        if edit.kind in kinds.OF_DEVICES:
            devices.put(root, edit)
        elif edit.kind == kinds.MEDIUM:
            drives.load(drives.elements(root)[edit.name], edit.after)
        elif edit.after:
            drives.add(root, edit.after)
        else:
            layout.remove(drives.elements(root)[edit.name])
        return definition.written(root, text)

    def _plug(self, edit: Edit) -> None:
        live = self._guest.live()
        root = live.root()
        if not _is_due(edit, _state(root, edit)):
            return
        if edit.kind == kinds.MEDIUM:
            drive = drives.elements(root)[edit.name]
            drives.load(drive, edit.after)
            live.load(etree.tostring(drive, encoding="unicode"))
        elif edit.kind == kinds.DESCRIPTION:
            live.describe(edit.after)
        elif edit.kind == kinds.ATTACHMENT:
            self._plug_kept(live, root, edit)
        elif edit.kind in (kinds.LINK, kinds.BRIDGE):
            if edit.kind == kinds.BRIDGE:
                live.provide_vlan(edit.after)
            devices.put(root, edit)
            card = cards.Card(edit.name, devices.xml_of(devices.cards(root)[edit.name]))
            # With the running XML, libvirt would take the card out of its network.
            live.update_card(cards.as_defined(card).xml)
        else:
            live.plug(edit.after or edit.before, is_wanted=bool(edit.after))
        patience = self._deadline.part(self._deadline.remaining_s() / 2)
        if not patience.until(lambda: _state(live.root(), edit) == edit.after, 0.5):
            text = f"the running guest does not take the change of {edit.name}"
            is_removal = edit.kind == kinds.ATTACHMENT and not edit.after
            raise Refused(f"{text}; {PENDING}" if is_removal else text)

    def _plug_kept(self, live: Live, running: etree._Element, edit: Edit) -> None:
        """Ask the guest for a disk, or give it the one that its definition has."""
        defined = definition.parse(self._guest.text(), self._source)
        if edit.after:
            if _state(defined, edit) != edit.after:
                raise Refused(f"{self._source} lacks {edit.name}")
            disk = drives.elements(defined)[edit.name]
            devices.fit(disk, running)
        else:
            live.require_no_backup()
            if _is_due(edit, _state(defined, edit)):
                devices.put(defined, edit)  # a later edit stores that
            live.note_removed(defined)  # a note counts only once its disk is gone
            disk = drives.elements(running)[edit.name]
        live.plug(devices.xml_of(disk), is_wanted=bool(edit.after))


def _state(root: etree._Element, edit: Edit) -> str | None:
    """Return a device as the edit would name it; None for a foreign one."""
    if edit.kind in kinds.OF_DEVICES:
        return devices.state(devices.read(root), edit.kind, edit.name)
    drive = drives.read(root).get(edit.name)
    if edit.kind == kinds.MEDIUM:
        return drive.path if drive and drive.device == drives.CDROM else None
    if drive is None:
        return ""
    xml = edit.after or edit.before
    own = drives.of(etree.fromstring(xml))
    is_own = (own.path, own.block_device) == (drive.path, drive.block_device)
    return xml if is_own else None


def _is_due(edit: Edit, state: str | None) -> bool:
    if state not in (edit.before, edit.after):
        what = edit.name or f"the guest's {edit.kind}"
        raise Refused(f"somebody else has changed {what}: left as it is")
    return state != edit.after
