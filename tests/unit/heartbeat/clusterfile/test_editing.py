"""A guest comes into a person's file, and goes again; all other lines stay."""

from __future__ import annotations

import pytest

from vmha.heartbeat.clusterfile.editing import Unfit, with_guest, without_guest

ENTRY = "web: {config: /srv/web.xml, cpu: 1, memory_mib: 512}"
HEAD = "cluster: {name: a}  # ours\nnodes: {n1: {}}\n"


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (HEAD, f"{HEAD}guests:\n  {ENTRY}\n"),
        (f"{HEAD}guests:\n", f"{HEAD}guests:\n  {ENTRY}\n"),
        (f"guests:\n{HEAD}", f"guests:\n  {ENTRY}\n{HEAD}"),
        (
            f"guests:\n    db: {{cpu: 1}}  # the first\n\n# rest\n{HEAD}",
            f"guests:\n    db: {{cpu: 1}}  # the first\n    {ENTRY}\n\n# rest\n{HEAD}",
        ),
        (
            f"{HEAD}guests:\n  db:\n    cpu: 1\n    after: [x]\n",
            f"{HEAD}guests:\n  db:\n    cpu: 1\n    after: [x]\n  {ENTRY}\n",
        ),
        (
            f"guests:\n  db:\n    start:\n      order: 1\n\n# rest\n{HEAD}",
            f"guests:\n  db:\n    start:\n      order: 1\n  {ENTRY}\n\n# rest\n{HEAD}",
        ),
        (f"{HEAD}...\n", f"{HEAD}guests:\n  {ENTRY}\n...\n"),
        *(
            (
                f"x-a: &a {{}}\nguests:\n{db}{HEAD}",
                f"x-a: &a {{}}\nguests:\n{db}  {ENTRY}\n{HEAD}",
            )
            for db in ("  db: *a\n", "  db:\t{}\n", "  db:\n    class: >-\n      #1\n")
        ),
    ],
)
def test_an_entry_is_added_at_the_end_and_removed_again(
    before: str, after: str
) -> None:
    assert with_guest(before, ENTRY) == after
    gone = without_guest(after, "web")
    assert gone == after.replace(f"    {ENTRY}\n", "").replace(f"  {ENTRY}\n", "")


def test_a_longer_entry_goes_with_all_its_lines() -> None:
    text = f"guests:\n  db:\n    cpu: 1\n  # of web\n  {ENTRY}\n{HEAD}"
    assert without_guest(text, "db") == f"guests:\n  # of web\n  {ENTRY}\n{HEAD}"
    assert without_guest(text, "nobody") == text


def test_a_section_on_one_line_is_left_to_a_person() -> None:
    with pytest.raises(Unfit):
        with_guest(f"{HEAD}guests: {{db: {{cpu: 1}}}}\n", ENTRY)


def test_an_alias_is_removed_and_its_anchor_stays() -> None:
    rest = "guests:\n  db: &db {cpu: 1}\n"
    assert without_guest(f"{rest}  web: *db", "web") == rest
