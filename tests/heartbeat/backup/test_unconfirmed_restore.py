"""A guest without a cluster file keeps the folder with the record of its restore."""

from lab.operations.create import Site

from vmha.agents.cib import Configuration
from vmha.heartbeat.backup.store import stores
from vmha.heartbeat.records.restores import Phase, Restore, RestoreRecord


def test_the_folder_changes_only_after_the_restore_has_ended(tmp_path, monkeypatch):
    def change(setting):
        return site.context.vmha("set", "db", setting, "--yes")[0]

    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    assert change(f"backup.folder={tmp_path}") == 0
    store = stores(Configuration(site.cib))["db"]
    store.folder.mkdir()
    record = RestoreRecord(store.folder, store.cluster)
    record.write(Restore("a", Phase.RESTORED, ()))
    assert (change("backup="), change("backup.keep.last=9")) == (1, 0)
    record.remove()
    assert change("backup=") == 0
