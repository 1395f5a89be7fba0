"""The contract of --json-lines: its schema, and the manual's table of exit codes."""

import json
import re

import jsonschema

from lab.checkout.source import ROOT

SCHEMA = json.loads((ROOT / "heartbeat/command/events.schema.json").read_text())
_PAGE = (ROOT / "docs/reference/scripting.md").read_text()
EXIT_CODES = {c: int(n) for n, c in re.findall(r"(?m)^\| (\d+) \| `(\w+)` ", _PAGE)}


def checked(code, out, err=""):
    """Return the events of a run that has kept the contract."""
    events = [json.loads(line) for line in out.splitlines()]
    for event in events:
        jsonschema.Draft7Validator(SCHEMA).validate(event)
    result = events[-1]
    assert [event for event in events if event["event"] == "result"] == [result], out
    assert code == result["facts"]["exit_code"] == EXIT_CODES[result["code"]], out
    assert not err, err
    return events
