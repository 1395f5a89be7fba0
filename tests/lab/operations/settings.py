"""vmha set in a cluster without a file; with one, it is an Apply."""

from lab.operations import Case
from lab.operations.create import BESIDE, Site
from vmha.agents.cib import Configuration


def meta(context):
    return Configuration(context.cluster.read(context.deadline())).meta("db")


def tagging(tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)
    site.adopt("db")
    words = ["set", "db", "tags=x,y", "--yes"]
    return Case(
        site.context,
        words,
        lambda: meta(site.context).get("vmha-tags") == "x,y",
        beside=BESIDE,
    )


CASES = {"MetaChange": tagging}
