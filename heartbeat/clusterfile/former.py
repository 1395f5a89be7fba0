"""``cluster.token_ms``, the key that ``cluster.detection_ms`` replaced.

Called by ``reading``. It was Corosync's ``token``, to which Corosync added its default
``token_coefficient`` for each node beyond two. A file with it keeps that timing.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.corosync import timing


def problems(root: Section) -> Iterator[Problem]:
    """Refuse the two keys together."""
    if {"token_ms", "detection_ms"} <= set(root.section("cluster")):
        sentence = "detection_ms replaces token_ms; remove token_ms"
        yield root.problem(("cluster", "token_ms"), sentence)


def detection_ms(root: Section) -> int | None:
    """Return the detection time of a sound document, by whichever key it has."""
    cluster = root.section("cluster")
    nodes = len(root.section("nodes"))
    if "token_ms" not in cluster:
        given: int | None = cluster.get("detection_ms")
        return given
    return max(_asked(root), timing.shortest(nodes)).detection_ms


def warnings(root: Section) -> Iterator[str]:
    """Name a token that was raised: it was once accepted, and is not safe."""
    least = timing.shortest(len(root.section("nodes")))
    if "token_ms" in root.section("cluster") and _asked(root) < least:
        yield (
            "cluster.token_ms is so short that a healthy node could be fenced, so the "
            f"token is {least.token_ms} ms: replace the key with detection_ms: "
            f"{least.detection_ms}."
        )


def _asked(root: Section) -> timing.Timers:
    beyond_two = max(0, len(root.section("nodes")) - 2)
    token_ms = root["cluster"]["token_ms"] + beyond_two * timing.DEFAULT_PER_NODE_MS
    return timing.of_token(token_ms)
