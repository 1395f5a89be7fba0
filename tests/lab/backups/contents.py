"""Backups with given files in a ``lab.clusters.copied.Site``, and what comes out."""

import hashlib
import json
import os
import time

from lab.clusters.copied import DAY_S, UUID, definition


def begin(site, days_ago):
    """Return the folder of a new backup."""
    at_s = time.time() - days_ago * DAY_S
    place = site.folder / time.strftime("%Y-%m-%dT%H%M%SZ", time.gmtime(at_s))
    place.mkdir(parents=True)
    (place / "domain.xml").write_text(definition(UUID))
    os.utime(place / "domain.xml", (at_s, at_s))
    return place


def record(place, files, **fields):
    """Make it a verified backup; ``files`` has the file of each disk or folder."""
    disks = [
        {
            "target": target,
            "file": file,
            "source": f"/srv/{file}",
            "kind": file.rpartition(".")[2],
            "size_bytes": (place / file).stat().st_size,
            "sha256": hashlib.sha256((place / file).read_bytes()).hexdigest(),
        }
        for target, file in files.items()
    ]
    at_s = (place / "domain.xml").stat().st_mtime
    content = {"format": 1, "guest": "db1", "name": place.name, "node": "n1"}
    content |= {"at_s": at_s, "verified_s": at_s, "cluster": "demo", "uuid": UUID}
    content |= {"disks": disks, "size_bytes": sum(d["size_bytes"] for d in disks)}
    (place / "record.json").write_text(f"{json.dumps(content | fields)}\n")


def answer(site, action, *words, code=0):
    """Return the JSON of an action on db1."""
    assert site.vmha("backup", action, "db1", *words, "--json") == code, site.vmha.said
    return json.loads(site.vmha.said[site.vmha.said.index("{") :])


def deviations(extraction):
    """Return the code for each path."""
    return {entry["path"]: entry["code"] for entry in extraction["deviations"]}


def files_in(folder):
    """Return the content of each regular file by its path."""
    files = [p for p in folder.rglob("*") if not p.is_symlink() and p.is_file()]
    return {str(path.relative_to(folder)): path.read_bytes() for path in files}
