"""vmha set for a guest that is in no cluster file."""

from lab.operations.settings import meta, tagging


def test_one_backup_setting_changes_and_the_others_stay(tmp_path, monkeypatch):
    def vmha(line, expected=0):
        code, out, err = context.vmha(*line.split(), "--yes")
        assert code == expected, out + err

    context = tagging(tmp_path, monkeypatch).context
    vmha("set db backup.folder=/b backup.keep.daily=30")
    before = meta(context)
    assert before["vmha-backup-keep-daily"] == "30"
    vmha("set db backup.every_h=2d")
    assert meta(context) == {**before, "vmha-backup-every-h": "48"}
    vmha("set db backup.at=25:00", 2)
    vmha("set db priority=1", 2)
    vmha("undo")
    assert meta(context) == before
