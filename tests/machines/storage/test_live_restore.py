"""A guest on volumes is restored live through a folder, as in docs/live-restore.md."""

import pytest
from lab.backups.live import in_folder
from lab.machines.storages import BACKUPS, FOLDER
from machines.storage.test_life import Life, pair  # noqa: F401

pytestmark = pytest.mark.long
USER_MODE = True


@pytest.mark.parametrize("storage", ["san", "ceph", "mirror"])
def test_it_runs_from_its_backup_and_returns_to_its_storage(pair, storage):  # noqa: F811
    life = Life(pair, storage)
    life.create()
    name = life.name
    node = pair.nodes[0]
    life.type("vmha backup create {}")
    xml = node.run(f"cat {BACKUPS}/{name}/*Z/domain.xml")
    node.write(f"{FOLDER}/{name}.xml", in_folder(xml, FOLDER))
    life.storage = "files"
    life.return_to(
        "vmha backup create {}",
        f"""vmha remove {name} --wait 10m --yes
        vmha add {FOLDER}/{name}.xml --force --yes || :
        crm_resource -r {name} --meta -p vmha-backup-folder -v {BACKUPS}
        vmha backup restore {name} --live --yes""",
    )
    for line in (
        f"backup confirm {name} --yes",
        f"backup create {name}",
        f"stop {name} --yes",
        f"rename {name} {name}-new --yes",
        f"remove {name} --delete-disks --yes",
        f"rename {name}-new {name} --yes",
        f"start {name}",
        f"move {name} --storage {storage} --yes",
        f"move {name} --confirm --yes",
    ):
        node.run(f"vmha {line}")
    life.storage = storage
    assert life.is_intact()
    life.remove()
