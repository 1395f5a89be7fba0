"""Reads a cluster file: every error at once, or its content and its warnings.

Called by every subcommand that takes FILE. Nothing is written, nothing is asked but the
XML of guests whose sizes the file leaves out.
"""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import NotText, read_input
from vmha.heartbeat.clusterfile import (
    addresses,
    bounds,
    controllers,
    document,
    entries,
    exclusions,
    former,
    guest_clusters,
    guest_nodes,
    host_groups,
    ineffective,
    limits,
    lockstep,
    parameters,
    quantities,
    references,
    rules,
    schema,
    secrets,
    sites,
    storages,
)
from vmha.heartbeat.clusterfile.document import Section, value_at
from vmha.heartbeat.clusterfile.errors import BadClusterFile, Problem
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.render.model import ClusterFile

ANSWERS_S = 30.0
"""Within which the file must have been read: a hung mount holds nobody for ever."""
# These may stand there with nothing below: what was in them is commented out.
MAY_BE_EMPTY = ("quorum", "guests", "classes", "rules", "policy", "storage", "alerts")


def read(path: str) -> ClusterFile:
    """Return the content of a cluster file ("-" is standard input).

    Raises BadClusterFile with every problem that was found.
    """
    return parse(read_text(path), path)


def parse(text: str, path: str) -> ClusterFile:
    """Return the content of a text; ``path`` names it in messages."""
    with _collector_paused():
        root, problems = document.parse(text)
        if not root and problems:
            raise BadClusterFile(path, problems)
        sections = (guest_clusters.SECTION, sites.SECTION, storages.SECTION)
        for key in (*MAY_BE_EMPTY, *sections):
            if key in root and root[key] is None:
                del root[key]
        if excess := bounds.of_cluster(root, root.lines):
            raise BadClusterFile(path, excess)
        quantities.convert(root, schema.resolved(schema.load()))
        return _content(root, path, problems)


def _content(root: Section, path: str, problems: list[Problem]) -> ClusterFile:
    guesser = Guesser()
    malformed = {(problem.line, problem.path) for problem in problems}
    places = references.places_of(root)
    placed = rules.read(root)
    differences, ignored = schema.problems(root, guesser)
    problems += differences
    problems += secrets.problems(root)
    problems += references.problems(root, places, guesser)
    problems += exclusions.problems(root, guesser)
    problems += storages.problems(root)
    problems += former.problems(root)
    problems += guest_clusters.problems(root, guesser)
    problems += rules.problems(placed, places)
    problems += _unusable(root, {problem.path for problem in problems})
    if problems:
        problems += entries.sizes_missing(root)
        raise BadClusterFile(path, _in_order(_without_echo(problems, malformed)))
    for section, key in [(value_at(root, at[:-1]), at[-1]) for at in ignored]:
        section.pop(key, None)  # an alias may name the same section twice
    return _file(root, path, placed, sorted(ignored.values()))


def _file(
    root: Section, path: str, placed: list[rules.Placed], ignored: list[str]
) -> ClusterFile:
    """Return the content of a document whose keys and names are right."""
    guests, problems = entries.guests(root)
    if problems:
        raise BadClusterFile(path, _in_order(problems))
    file = ClusterFile(
        path,
        root["cluster"]["name"],
        entries.nodes(root),
        guests,
        entries.classes(root),
        tuple(sorted({one.rule for one in placed}, key=repr)),
        entries.policy(root),
        former.detection_ms(root),
        entries.two_node(root),
        entries.qdevice(root),
        root.section("quorum").get("tie_break_s"),
        tuple(sorted({os.path.normpath(text) for _, text in root.texts("storage")})),
        entries.alerts(root),
        watchdog_s=root.section("watchdog").get("timeout_s"),
        guest_clusters=guest_clusters.read(root),
        sites=sites.read(root),
        storages=storages.read(root),
    )
    problems = limits.problems(root, file, placed)
    problems += host_groups.problems(root, file)
    problems += controllers.problems(root, file)
    problems += guest_nodes.problems(root, file)
    problems += sites.problems(root, file)
    problems += lockstep.problems(root, file)
    if problems:
        raise BadClusterFile(path, _in_order(problems))
    warnings = (
        *ignored,
        *ineffective.warnings(file, placed),
        *former.warnings(root),
        *quantities.warnings(root),
        *parameters.warnings(root),
        *sites.warnings(file),
    )
    return replace(file, warnings=warnings)


def _unusable(root: Section, refused: set[str]) -> list[Problem]:
    """Return the values that cannot work, except at paths that are refused already."""
    problems = (*addresses.problems(root), *parameters.problems(root))
    return [problem for problem in problems if problem.path not in refused]


def _without_echo(
    problems: list[Problem], malformed: set[tuple[int, str]]
) -> list[Problem]:
    """Leave out what is said of a value that is malformed as YAML: once is enough."""
    reported: set[tuple[int, str]] = set()
    kept = []
    for problem in problems:
        place = (problem.line, problem.path)
        if place not in malformed or place not in reported:
            kept.append(problem)
        reported.add(place)
    return kept


def _in_order(problems: list[Problem]) -> list[Problem]:
    return sorted(set(problems))


def read_text(path: str) -> str:
    """Return the text of a cluster file; raises BadClusterFile."""
    try:
        return read_input(path, Deadline(ANSWERS_S), bounds.LARGEST_BYTES).text
    except (AgentError, OSError) as error:
        line = error.line if isinstance(error, NotText) else 0
        reason = str(error).removeprefix(f"{path} ")
        raise BadClusterFile(path, [Problem(line, "", reason)]) from error


@contextmanager
def _collector_paused() -> Iterator[None]:
    """Pause the collector of cycles: a large file makes objects only, and it triples
    the time.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
