"""``vmha mirror keep`` names the volumes that it overwrites, before it asks."""

import json

from lab.operations.mirror import SPLIT, Mirrored

from vmha.heartbeat.storage.volumes import volume


def test_the_plan_names_each_volume_with_its_node(monkeypatch):
    context, path = Mirrored(monkeypatch, *SPLIT).context, volume("web1", 0, 0).backing
    words = ("mirror", "keep", "web1", "n1", "--dry-run")
    assert json.loads(context.vmha(*words, "--json")[1])["files"] == [
        {"path": path, "node": "n1", "action": "read"},
        {"path": path, "node": "n2", "action": "replaced"},
    ]
    assert f"replaced on n2: {path}\n" in context.vmha(*words)[1]
