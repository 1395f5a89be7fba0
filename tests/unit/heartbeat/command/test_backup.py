"""Typical mistakes with ``vmha backup`` are refused, and never taken for a success."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lxml import etree

from vmha.heartbeat.command import clone, main

CIB = """\
<cib><configuration><resources>
<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine">
<meta_attributes id="m"><nvpair id="m1" name="vmha-backup-folder" value="{}"/>
</meta_attributes></primitive></resources></configuration><status/></cib>"""


@pytest.fixture
def ask(tmp_path):
    """Run ``vmha backup`` as root on a cluster whose guest db1 has no copy yet."""
    document = etree.fromstring(CIB.format(tmp_path))
    context = FakeContext(SimpleNamespace(read=lambda _: document))

    def run(*words):
        code, out, _ = context.vmha("backup", *words, "--json")
        return code, json.loads(out)

    return run


@pytest.mark.parametrize("option", ["--disks=/srv/check", "--connected"])
def test_a_forgotten_as_does_not_replace_the_disks_of_the_original(option, ask):
    code, answer = ask("restore", "db1", option, "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "--as")


def test_an_empty_new_name_does_not_replace_the_disks_of_the_original(ask):
    code, answer = ask("restore", "db1", "--as", "", "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "NEW")


@pytest.mark.parametrize("at", ["2026-16-12", "2026-02-30", "2026-12-16 25:00"])
def test_an_impossible_time_does_not_choose_a_copy(at, ask):
    code, answer = ask("restore", "db1", "--at", at, "--yes")
    assert (code, answer["errors"][0]["path"]) == (2, "--at")


@pytest.mark.parametrize("action", ["send", "fetch"])
def test_without_an_off_site_repository_a_transfer_is_no_success(action, ask):
    assert ask(action)[0] == 2


def test_without_a_copy_verify_is_no_success(ask):
    assert ask("verify", "db1") == (1, {"copies": []})


def test_clone_takes_memory_as_resize_does() -> None:
    parser = main.Parser()
    clone.add(parser)
    assert parser.parse_args(["db1", "db2", "--memory", "4G"]).memory == 4096
