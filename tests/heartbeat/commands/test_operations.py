"""Every operation gets the same treatment; the cases are in tests/lab/operations."""

import importlib
import inspect
import itertools
import json
import pkgutil
import re
from pathlib import Path

import jsonschema
import pytest
from lab import operations
from lab.clusters.context import Killed

from vmha.heartbeat import api, command
from vmha.heartbeat.operation.runner import Operation

SCHEMA = json.loads(Path(command.__file__).with_name("events.schema.json").read_text())


def modules(package):
    listed = pkgutil.walk_packages(package.__path__, f"{package.__name__}.")
    return [importlib.import_module(module.name) for module in listed]


CASES = {n: c for m in modules(operations) for n, c in getattr(m, "CASES", {}).items()}
OPERATIONS = {
    name: kind
    for module in modules(api)
    for name, kind in inspect.getmembers(module, inspect.isclass)
    if issubclass(kind, Operation) and not inspect.isabstract(kind)
}
OF_PACEMAKER = re.compile(
    r"target-role|hv_memory|utilization|INFINITY|stonith|meta[ _]|constraint|stickiness"
    r"|^[-+~] (resource|clone|option)",
    re.MULTILINE,
)
pytestmark = pytest.mark.parametrize("name", sorted({*OPERATIONS, *CASES}))


@pytest.fixture
def fresh(name, tmp_path_factory, monkeypatch):
    return lambda: CASES[name](tmp_path_factory.mktemp("case"), monkeypatch)


def run(case, *flags):
    """Return the kind and code of each event.

    All must fit the schema. Each plan and each success must have its sentences.
    """
    words = list(case.words)
    at = words.index("--") if "--" in words else len(words)
    code, out, err = case.context.vmha(*words[:at], "--json-lines", *flags, *words[at:])
    print(out)
    events = [json.loads(line) for line in out.splitlines()]
    for event in events:
        jsonschema.Draft7Validator(SCHEMA).validate(event)
    assert [e for e in events if e["event"] == "result"] == events[-1:]
    assert (code, err) == (events[-1]["facts"]["exit_code"], "")
    if events[-1]["code"] != "refused":
        check_sentences(events, has_succeeded=not (code or "--dry-run" in flags))
    return [(event["event"], event["code"]) for event in events]


def check_sentences(events, has_succeeded):
    plans = [event["facts"] for event in events if event["event"] == "plan"]
    plans = [plan for plan in plans if not plan["is_empty"]]
    texts = [plan["description"] for plan in plans]
    if plans and has_succeeded:
        texts.append(events[-1]["text"])
    for text in texts:
        assert len(text.split()) >= 3, "see 'Add an operation' in CONTRIBUTING.md"
        assert not OF_PACEMAKER.search(text)
        assert "?" not in text
    for plan in plans:
        assert not (plan.get("loses") and plan["loses"] in plan["description"])


def test_a_dry_run_shows_the_plan_and_changes_nothing(fresh):
    case = fresh()
    events = run(case, "--dry-run")
    assert "plan" in dict(events)
    assert events[-1] == ("result", case.dry_result)
    assert (case.context.effects, case.context.claims) == ([], [])
    assert not case.is_done()


def test_a_saved_cib_is_never_live(name, fresh):
    case = fresh()
    case.context.is_saved = True
    events = run(case)
    assert case.context.claims == []
    if not OPERATIONS[name].accepts_saved:  # test_saved_cib has those that accept it
        assert ("refusal", "saved-cib") in events
        assert case.context.effects == []


def test_it_is_refused_beside_another_operation(fresh):
    case = fresh()
    case.context.rival = "drill"
    events = run(case)
    if case.beside:
        assert case.is_done()
    else:
        assert ("refusal", "claimed") in events
        assert events[-1] == ("result", "refused")
        assert not case.is_done()


def test_it_can_be_finished_after_a_kill_before_any_of_its_effects(fresh):
    for count in itertools.count():
        case = fresh()
        case.context.dies_after = count
        try:
            events = run(case)
        except Killed:
            case.context.dies_after = None
        else:
            break
        for words in case.recovery:
            assert run(case._replace(words=words))[-1] != ("result", "defect")
        if not case.is_done():
            assert run(case)[-1] == ("result", "ok"), f"killed after {count}"
        assert case.is_done(), f"killed after {count}"
    assert count, "the fakes note no effect"
    assert events[-1] == ("result", "ok")
    assert case.is_done()
