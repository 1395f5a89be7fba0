"""remove, of a guest that the cluster's own file lacks."""

from lab.clusters.own_file import FILE, Site
from lab.operations import Case
from lab.operations.configuration import BESIDE
from vmha.heartbeat.backup.clone import resource


def _remove(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("vmha.heartbeat.cluster.options.known", lambda _: frozenset())
    site = Site(tmp_path, monkeypatch)
    site.vmha("apply mine.yaml --yes")
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    context, change = site.context, site.change

    def noted(before, after, deadline):
        context.effect("patch")
        change(before, after, deadline)

    def is_done():
        return not site.live.xpath("//primitive[@id='db2']") and site.text == FILE

    site.change = noted
    return Case(context, ["remove", "db2", "--yes"], is_done, beside=BESIDE)


CASES = {"ChangeBesideFile": _remove}
