"""Ten guests from a template, compared with one: from the order until all run."""

import json
import os
import sys
import time

import pytest
from cluster.guests.test_create import STEP_S
from lab import Progress
from lab.embedded import readme
from lab.embedded.sites import Site
from lab.images import bootsector
from lab.storage import loop

pytestmark = [pytest.mark.bench, pytest.mark.timeout(1800)]
FOLDER = "/srv/guests"
DATA_MIB = 1024
SMALL = f"--cpu 1 --memory 32M --disk 2G --network none --storage {FOLDER}"


class Sharing(Site):
    """All nodes have ``point`` as their storage."""

    def _prepare(self, node):
        super()._prepare(node)
        plan = json.loads((node.directory / "plan.json").read_text())
        plan["shared"][str(self.point)] = FOLDER
        (node.directory / "plan.json").write_text(json.dumps(plan))


def took_s(lab, names):
    lab.wait_idle()
    began_s = time.monotonic()
    lab.cluster.run(["vmha", "clone", "tmpl", *names, "--force", "--yes"], STEP_S)
    ended_s = time.monotonic()
    assert all(lab.cluster.where(name) for name in names)
    return ended_s - began_s


@pytest.mark.parametrize(("kind", "limit"), [("xfs", 3), ("ext4", 10)])
def test_ten_clones(kind, limit, debs, suite, tmp_path, figures):
    """Without reflinks each is a copy: then they only must not hinder each other."""
    name, progress = f"clones-{os.getpid()}", Progress(sys.stderr)
    lab = Sharing(name, 3, suite, debs, token_ms=10000, progress=progress, quick=True)
    with loop.mounted(kind, tmp_path / kind, 24) as lab.point, lab:
        readme.start_ssh(lab.nodes)
        lab.furnish()
        with (lab.point / "image").open("wb") as image:
            image.write(bootsector.image().ljust(1 << 20, b"\0"))
            image.writelines(os.urandom(1 << 20) for _ in range(DATA_MIB))
        create = f"vmha create tmpl --image {FOLDER}/image {SMALL} --no-start --yes"
        lab.cluster.run(create.split(), STEP_S)
        one_s = took_s(lab, ["one"])
        ten_s = took_s(lab, [f"k{number}" for number in range(10)])
    figures.append(f"{kind}: one clone {one_s:.1f} s, ten {ten_s:.1f} s")
    assert ten_s / one_s <= limit
