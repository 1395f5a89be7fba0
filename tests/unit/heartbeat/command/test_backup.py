"""Typical mistakes with ``vmha backup`` are refused, and never taken for a success."""

from __future__ import annotations

import io
import json
from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from vmha.heartbeat.backup.create import node
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.command import backup, clone, main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.records.copies import CopiedDisk, Copy

CIB = """\
<cib><configuration><resources>
<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine">
<meta_attributes id="m"><nvpair id="m1" name="vmha-backup-folder" value="{}"/>
</meta_attributes></primitive></resources></configuration><status/></cib>"""


@pytest.fixture(autouse=True)
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Root on the node of db1, which has no copy yet."""
    document = etree.fromstring(CIB.format(tmp_path))
    monkeypatch.setattr(Cluster, "read", lambda *_: document)
    monkeypatch.setattr(backup, "other_node", lambda *_: "")
    monkeypatch.setattr("os.geteuid", lambda: 0)


def ask(*words: str) -> tuple[int, Any]:
    """Return the exit code and the answer of ``vmha backup``."""
    out = io.StringIO()
    code = main.run(["backup", *words, "--json"], Streams(out, io.StringIO(), {}))
    return code, json.loads(out.getvalue())


@pytest.mark.parametrize("option", ["--disks=/srv/check", "--connected"])
def test_a_forgotten_as_does_not_replace_the_disks_of_the_original(option: str) -> None:
    code, answer = ask("restore", "db1", option, "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "--as")


def test_an_empty_new_name_does_not_replace_the_disks_of_the_original() -> None:
    code, answer = ask("restore", "db1", "--as", "", "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "NEW")


@pytest.mark.parametrize("at", ["2026-16-12", "2026-02-30", "2026-12-16 25:00"])
def test_an_impossible_time_does_not_choose_a_copy(at: str) -> None:
    code, answer = ask("restore", "db1", "--at", at, "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "--at")


@pytest.mark.parametrize("action", ["send", "fetch"])
def test_without_an_off_site_repository_a_transfer_is_no_success(action: str) -> None:
    assert ask(action)[0] == 2


def test_without_a_copy_verify_is_no_success() -> None:
    assert ask("verify", "db1") == (1, {"copies": []})


def test_a_copy_that_another_node_has_made_is_a_success(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    disk = CopiedDisk("vda", "vda.qcow2", "/srv/db1.qcow2", "qcow2", 1 << 20)
    copy = Copy("db1", "2026-12-17T000000Z", 1.0, "n2", (disk,), 1 << 20)
    with monkeypatch.context() as there:
        there.setattr(backup, "copied", lambda *_: copy)
        code, answer = ask("create", "db1")
    monkeypatch.setattr(node, "runs_here", lambda _: False)
    monkeypatch.setattr(backup, "other_node", lambda *_: "n2")
    monkeypatch.setattr(remote, "relayed", lambda *_: (code, json.dumps(answer)))
    assert ask("create", "db1") == (0, answer)


def test_clone_takes_memory_as_resize_does() -> None:
    parser = main.Parser()
    clone.add(parser)
    assert parser.parse_args(["db1", "db2", "--memory", "4G"]).memory == 4096
