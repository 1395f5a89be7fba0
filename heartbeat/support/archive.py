"""Packs a gathered tree. Each file is masked, or else it is left out."""

from __future__ import annotations

import io
import os
import re
import tarfile
import tempfile
from pathlib import Path

from lxml import etree

from vmha.agents.protocol import vfs
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.support import secret_files
from vmha.heartbeat.support.collection import CLUSTER_FILE
from vmha.heartbeat.support.masking import Masker

MISSING = "vmha-missing.txt"
_COMMENT = re.compile(r"(^|[ \t])#.*", re.MULTILINE)
_PASSWORD_FILE = re.compile(r"""password_file: *["']?(/[^\s,}"']+)""")


def pack(context: Context, tree: Path, path: str, missing: list[str]) -> list[str]:
    """Write the archive, and return all that it lacks; raises OSError."""
    missing = list(missing)
    members = [
        Path(folder, name)
        for folder, _, names in sorted(os.walk(tree))
        for name in sorted(names)
        if vfs.is_file(Path(folder, name)) or vfs.is_symlink(Path(folder, name))
    ]
    masker = _taught([member for member in members if not vfs.is_symlink(member)])
    secret_files.teach(masker, missing.append)
    with tempfile.TemporaryDirectory(prefix=".vmha-", dir=Path(path).parent) as private:
        unfinished = Path(private, "bundle")
        with tarfile.open(unfinished, "w:gz", compresslevel=6) as archive:
            for member in members:
                name = member.relative_to(tree)
                entry = archive.gettarinfo(member, f"{tree.name}/{name}")
                if entry.size > 1024**2:
                    context.progress(f"masking the secrets in {name}")
                if vfs.is_symlink(member):
                    archive.addfile(entry)
                elif (text := _masked(masker, member)) is None:
                    missing.append(f"{name}: it cannot be searched for secrets")
                else:
                    _add(archive, entry, text)
            missing = [" ".join(masker.text(line).split()) for line in missing]
            entry = tarfile.TarInfo(f"{tree.name}/{MISSING}")
            entry.mtime = int(context.now_s())
            _add(archive, entry, "".join(f"{line}\n" for line in missing))
        unfinished.chmod(0o600)
        unfinished.rename(path)
    return missing


def _taught(members: list[Path]) -> Masker:
    masker = Masker()
    for member in members:
        if member.name == CLUSTER_FILE:  # only it has the other site's controllers
            paths = _PASSWORD_FILE.findall(member.read_text("utf-8"))
            masker.files.update(dict.fromkeys(paths, "password"))
        elif member.suffix == ".xml" and (root := _parsed(member)) is not None:
            masker.learn_xml(root)
    return masker


def _parsed(member: Path) -> etree._Element | None:
    parser = etree.XMLParser(resolve_entities=False)
    try:
        return etree.fromstring(member.read_bytes(), parser)
    except etree.XMLSyntaxError:
        return None


def _masked(masker: Masker, member: Path) -> str | None:
    """Return None for damaged XML, and for binary data such as another archive."""
    if member.suffix == ".xml":
        root = _parsed(member)
        return None if root is None else masker.xml(root)
    content = member.read_bytes()
    start = content[:512].decode(errors="replace")
    # Further on, the log of a node that has lost its power may have zeros.
    if "\0" in start or start.count("\ufffd") > len(start) // 10:
        return None
    text = content.replace(b"\0", b"").decode(errors="replace")
    if member.name == CLUSTER_FILE:
        text = _COMMENT.sub("", text)
    return masker.text(text)


def _add(archive: tarfile.TarFile, entry: tarfile.TarInfo, text: str) -> None:
    content = text.encode(errors="replace")
    entry.size = len(content)
    entry.mode = 0o644
    archive.addfile(entry, io.BytesIO(content))
