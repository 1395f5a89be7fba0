"""The checks of the web page refuse what they are there for."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

from lab.tiers.javascript import PAGE, checks

REFUSED = {
    "document.body.innerHTML = name;": "no-restricted-syntax",
    'document.body["outerHTML"] = name;': "no-restricted-syntax",
    "Object.assign(document.body, { innerHTML: name });": "no-restricted-syntax",
    'document.body.insertAdjacentHTML("afterend", name);': "no-restricted-syntax",
    "document.write(name);": "no-restricted-properties",
    "cockpit.script(name);": "no-restricted-properties",
    "eval(name); // eslint-disable-line": "no-eval",
    "new Function(name);": "no-new-func",
    'setTimeout("close()");': "no-implied-eval",
}


def test_markup_and_evaluated_text_are_refused(tmp_path: Path) -> None:
    screens = tmp_path / PAGE / "screens"
    screens.mkdir(parents=True)
    for number, source in enumerate(REFUSED):
        (screens / f"{number}.js").write_text(source)
    argv = [*checks(tmp_path)["eslint"], "--format=json"]
    linted = subprocess.run(
        argv, cwd=tmp_path, capture_output=True, check=False, timeout=300
    )
    assert linted.returncode == 1, linted.stderr
    errors = {
        file["source"]: message["ruleId"]
        for file in json.loads(linted.stdout)
        for message in file["messages"]
        if message["severity"] == 2
    }
    assert errors == REFUSED


def test_a_wrong_type_is_refused(tmp_path: Path) -> None:
    (tmp_path / PAGE).mkdir(parents=True)
    (tmp_path / PAGE / "main.js").write_text("document.title = 1;\n")
    argv = checks(tmp_path)["tsc"]
    checked = subprocess.run(
        argv, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300
    )
    assert checked.returncode != 0
    assert "error TS2322" in checked.stdout
