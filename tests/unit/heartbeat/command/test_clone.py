"""A new guest is made of a foreign copy only with consent."""

import argparse
from types import SimpleNamespace

import pytest
from lxml import etree
from unit.heartbeat.backup.copies import copy

from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.command import backup, clone
from vmha.heartbeat.operation.errors import BadUsage, CannotDo

FOREIGN = copy(1000.0, cluster="other")
STORE = SimpleNamespace(
    guest="db1",
    settings=None,
    unknown="",
    up_to=lambda _until_s, is_foreign, _name: FOREIGN if is_foreign else None,
)
STREAMS = SimpleNamespace(environ={})


def parsed(command, *words):
    parser = argparse.ArgumentParser()
    command.add(parser)
    return parser.parse_args(words)


def cloned(*more):
    return clone.run(parsed(clone, "db1", "db2", "--at", "2026-01-01", *more), STREAMS)


def restored(*more):
    arguments = parsed(backup, "restore", "db1", "--as", "db2", *more)
    return clone.restore_beside(STORE, arguments, STREAMS)


@pytest.mark.parametrize("command", [cloned, restored])
def test_a_foreign_copy_needs_its_flag(command, monkeypatch):
    monkeypatch.setattr(Cluster, "read", lambda *_: etree.Element("cib"))
    monkeypatch.setattr(backup, "chosen_guests", lambda *_: {"db1": STORE})
    monkeypatch.setattr(clone, "_check", lambda *_: None)
    monkeypatch.setattr(clone, "_create", lambda chosen, *_, **__: chosen)
    with pytest.raises(CannotDo, match="--foreign"):
        command()
    assert command("--foreign") == FOREIGN


def test_a_fresh_copy_cannot_be_foreign():
    with pytest.raises(BadUsage, match="needs --at"):
        clone.run(parsed(clone, "db1", "db2", "--foreign"), STREAMS)
