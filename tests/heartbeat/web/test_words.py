"""Plans, results and tasks on the page, with the events of the real operations."""

import json
import threading
import time

import pytest
from lab.answering import result
from lab.operations import backup, balance, create, lifecycle
from playwright.sync_api import expect

from vmha.heartbeat.api.tasks import TaskList
from vmha.heartbeat.operation.events import Event
from vmha.heartbeat.operation.tasks import Task

MARKUP = "<img src=x onerror=alert(1)>"
OPEN = """([title, words]) => import("./dialog.js").then(({open}) =>
    open({title, verb: title.split(" ")[0], words: () => words}))"""
CASES = {**backup.CASES, **balance.CASES, **create.CASES, **lifecycle.CASES}


@pytest.fixture
def recorded(tmp_path):
    """A function that returns a case's words, its dry run's events, and its run's."""

    def record(name):
        with pytest.MonkeyPatch.context() as patch:
            case = CASES[name](tmp_path, patch)
            runs = []
            for flags in (["--dry-run"], []):
                out = case.context.vmha(*case.words, "--json-lines", *flags)[1]
                lines = map(json.loads, out.replace(str(tmp_path), "/srv").splitlines())
                runs.append(
                    [Event(e["event"], e["code"], e["text"], e["facts"]) for e in lines]
                )
        return [word for word in case.words if word != "--yes"], *runs

    return record


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


@pytest.mark.parametrize(
    ("name", "title", "planned", "ended"),
    [
        ("Create", "Create db", "db will start on n2", "db runs on n2"),
        long("StopGuest", "Stop a", "asked to shut down", "a is stopped now"),
        long("Restore", "Restore db1", "What is lost", "db1 is restored"),
        long("Balance", "Balance the nodes", "n1 is crowded", "f runs on n3"),
    ],
)
def test_a_plan_and_its_result_are_said_once(
    page, vmha, recorded, name, title, planned, ended
):
    words, plan, task = recorded(name)
    vmha.operation(words[0], plan, task)
    vmha.answer("tasks", TaskList([], {}))
    visit = page("tasks")
    visit.frame.evaluate(OPEN, [title, words])
    visit.sees(planned)
    shown = visit.dialog.inner_text()
    assert (shown.count(planned), "?" in shown, "hv_memory" in shown) == (
        1,
        False,
        False,
    )
    if name == "Create":
        visit.dialog.get_by_text("Details").click()
        visit.sees("utilization hv_memory")
    if name == "Balance":
        cells = visit.dialog.get_by_role("cell").all_inner_texts()
        assert cells[:3] == ["n1", "6", "120 %"]
    visit.look(f"words-plan-{words[0]}")
    visit.consent()
    visit.sees(ended)
    if name == "Restore":
        visit.look("words-result")
    assert visit.finish().count(ended) == 1


def test_a_refused_plan_gives_its_reason_once_and_promises_nothing(page, vmha):
    plan = [
        Event("plan", "stop", "Stop a?", {"description": "a will stop."}),
        Event("refusal", "no-quorum", "there is no quorum", {"override": None}),
        Event("progress", "notice", "refused: there is no quorum"),
        result(code="refused", text="refused: there is no quorum"),
    ]
    vmha.operation("stop", plan)
    vmha.answer("tasks", TaskList([], {}))
    visit = page("tasks")
    visit.frame.evaluate(OPEN, ["Stop a", ["stop", "a"]])
    visit.sees("no quorum")
    shown = visit.dialog.inner_text()
    assert (shown.count("no quorum"), shown.count("will stop")) == (1, 0)
    visit.look("words-refused")


def test_tasks_of_terminals_have_their_user_plan_and_result(page, vmha, recorded):
    words, _, events = recorded("MoveGuest")
    text = events[-1].text
    at_s = time.time() - 900
    ended = Task(
        "n2:00000001", words, "/", at_s, "ok", 1, at_s + 26, 0, "ana", False, text
    )
    failed = ended._replace(id="n1:00000002", command=["start", "b"], state="problems")
    tasks = [
        ended,
        failed._replace(user="ben", sentence=MARKUP),
        Task("n1:00000003", ["stop", "c"], "/", at_s - 9000, "lost"),
        Task("n1:00000004", ["maintain", "n1"], "/", at_s + 60, "running", user="ben"),
    ]
    cancelled = threading.Event()

    def running(words):
        if "--cancel" in words:
            cancelled.set()
            yield result({})
            return
        yield Event("progress", "stage", "n1 is empty")
        yield Event("progress", "working", "waiting until n1 is back")
        cancelled.wait()
        yield result(code="terminated")

    vmha.answer("tasks", TaskList(tasks, {"n3": "ssh cannot reach it"}), "problems")
    vmha.reply(f"tasks {ended.id}", lambda _: [*events[:-1], result(text=text)])
    vmha.answer(f"tasks {failed.id}", None, "problems", MARKUP)
    vmha.reply("tasks n1:00000004", running)
    visit = page("tasks")
    expect(visit.frame.get_by_role("row", name=text)).to_contain_text("ana")
    for shown in (MARKUP, "n3: ssh cannot", "until n1 is back", "outcome is unknown"):
        visit.sees(shown)
    visit.look("words-tasks")

    visit.go("move a")
    visit.sees("a will move live")
    expect(visit.frame.locator("[role=status] > .good")).to_have_text(text)
    visit.look("words-task")
    visit.go("All tasks", "start b")
    expect(visit.frame.locator("[role=status] > .bad")).to_contain_text(MARKUP)

    visit.go("All tasks", "maintain n1")
    visit.press("Cancel the task")
    visit.look("words-cancel")
    assert not cancelled.is_set()
    visit.press("End the task")
    visit.sees("Cancelled.")
