"""A cluster with the guest db1, its folder of copies and its off-site repository.

The copies are real images. Their records are written here, not by vmha's code.
"""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import time
from pathlib import Path

from lab.clusters.commanded import Vmha
from lab.clusters.examples import empty

DAY_S = 86400.0
UUID = "11111111-2222-3333-4444-555555555555"
OTHER = "99999999-2222-3333-4444-555555555555"


def definition(uuid: str) -> str:
    """Return a definition of db1; "" for one without a UUID."""
    return f"<domain><name>db1</name>{f'<uuid>{uuid}</uuid>' * bool(uuid)}</domain>"


class Site:
    """``store`` is a folder of copies that is no part of the root file system."""

    def __init__(self, folder: Path, store: Path) -> None:
        self.store = store
        self.config = folder / "db1.xml"
        self.config.write_text(definition(UUID))
        self.file = folder / "restic.env"
        self.settings = {
            "RESTIC_REPOSITORY": str(folder / "repository"),
            "RESTIC_PASSWORD": "a word",
            "RESTIC_CACHE_DIR": str(folder / "cache"),
        }
        self.set()
        self.vmha = Vmha(folder)
        self.configure()

    @property
    def folder(self) -> Path:
        """The folder of db1."""
        return self.store / "db1"

    def configure(self, cluster: str = "demo", **changes: str) -> None:
        """Write the configuration; only the last copy is kept, unless it is changed."""
        meta = {"folder": self.store, "offsite_file": self.file, "keep_last": 1}
        meta |= {"keep_daily": 0, "keep_weekly": 0, **changes}
        pairs = "".join(
            f'<nvpair id="{n}" name="vmha-backup-{n.replace("_", "-")}" value="{v}"/>'
            for n, v in meta.items()
        )
        text = (
            '<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine">'
            '<instance_attributes id="i"><nvpair id="c" name="config" '
            f'value="{self.config}"/></instance_attributes>'
            f'<meta_attributes id="m">{pairs}</meta_attributes></primitive>'
        )
        text = empty(resources=text).replace('value="demo"', f'value="{cluster}"')
        self.vmha.cib.write_text(text, encoding="utf-8")

    def set(self, **changes: str) -> None:
        """Write restic's settings."""
        lines = [f"{n}='{v}'\n" for n, v in {**self.settings, **changes}.items()]
        self.file.write_text("".join(["# of restic\n", *lines]))
        self.file.chmod(0o600)

    def restic(self, *words: str) -> str:
        """Run restic on the repository."""
        environ = {**os.environ, **self.settings, "TZ": "UTC"}
        return subprocess.check_output(["restic", *words], env=environ, text=True)

    def off_site(self) -> list[str]:
        """Return the newest copy of each snapshot, sorted."""
        found = json.loads(self.restic("snapshots", "--json"))
        return sorted(os.path.basename(max(one["paths"])) for one in found)

    def copy(
        self,
        days_ago: float,
        parent: str = "",
        uuid: str = UUID,
        cluster: str = "demo",
        name: str = "",
        mib: int = 2,
    ) -> str:
        """Make a verified copy with data that no other one has; return its name.

        Without a cluster, it is a copy of version 1.
        """
        at_s = time.time() - days_ago * DAY_S
        name = name or time.strftime("%Y-%m-%dT%H%M%SZ", time.gmtime(at_s))
        place = self.folder / name
        place.mkdir(parents=True, exist_ok=True)
        (place / "domain.xml").write_text(definition(uuid))
        image, data = place / "vda.qcow2", place / "data"
        words = ["qemu-img", "create", "-q", "-f", "qcow2"]
        words += ["-F", "qcow2", "-b", f"../{parent}/vda.qcow2"] if parent else []
        subprocess.run([*words, image, "64M"], check=True)
        data.write_bytes(os.urandom(mib << 20))
        write = f"write -s {data} {int(days_ago) % 8 * 4}M {mib}M"
        subprocess.run(["qemu-io", "-c", write, image], check=True, capture_output=True)
        data.unlink()
        disk = {"target": "vda", "file": image.name, "source": "/srv/db1.qcow2"}
        disk |= {"kind": "qcow2", "size_bytes": 64 << 20}
        disk["sha256"] = hashlib.sha256(image.read_bytes()).hexdigest()
        record = {"format": 1, "guest": "db1", "name": name, "at_s": at_s, "node": "n1"}
        record |= {"disks": [disk], "size_bytes": image.stat().st_size}
        record |= {"parent": parent, "verified_s": at_s + 1}
        record |= {"cluster": cluster, "uuid": uuid} if cluster else {}
        (place / "record.json").write_text(f"{json.dumps(record)}\n")
        return name

    def rot(self, name: str) -> None:
        """Change some bytes of the guest's data in a copy."""
        with (self.folder / name / "vda.qcow2").open("r+b") as image:
            image.seek(1 << 20)
            image.write(b"rotten")

    def here(self) -> list[str]:
        """Return the copies in the folder, sorted."""
        return sorted(one.parent.name for one in self.folder.glob("*/record.json"))

    def listed(self) -> dict:
        """Return what ``vmha backup list`` says about db1."""
        self.vmha("backup", "list", "--json")
        return json.loads(self.vmha.said)["guests"]["db1"]
