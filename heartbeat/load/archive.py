"""The RRD files of this host: one for itself, and one for each guest that ran here.

The only door to rrdtool; one process of it takes all commands of a round (rrdtool(1),
"Remote control"). The base step is a second, so the part of a minute before or after a
migration is kept too. Functions raise AgentError and OSError.
"""

from __future__ import annotations

import math
import os
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.heartbeat.load.rates import LONGEST_S, Measurement, Rates
from vmha.heartbeat.load.series import PERIODS, Row
from vmha.heartbeat.text.durations import DAY

FOLDER = Path("/var/lib/vmha/load")
RRDTOOL, FLOCK = "/usr/bin/rrdtool", "/usr/bin/flock"
KEPT_S = 32 * DAY
LONGEST_STEP_S = PERIODS["month"].step_s
SPARE_ROWS = 60  # for a reader whose clock is behind


class _Answer(NamedTuple):
    lines: list[str]
    error: str


class Archive:
    """Keys are those of ``rates.Sample``."""

    def __init__(self, deadline: Deadline, folder: Path = FOLDER) -> None:
        if not os.path.exists(RRDTOOL):
            raise NotInstalled("it records no load: install rrdtool there")
        self._deadline = deadline
        self._folder = folder

    def add(
        self,
        at_s: int,
        measurements: Mapping[str, Measurement],
        arrived: Collection[str],
        left: Collection[str],
    ) -> None:
        """Store a round; a file that fails does not keep the others from it.

        Those that ``arrived`` were absent until their measurement began. Those that
        have ``left`` need updates too, because only an update completes a step.
        """
        self._folder.mkdir(0o700, parents=True, exist_ok=True)
        existing = {path.stem for path in vfs.glob(self._folder, "*.rrd")}
        commands = []
        for key, measurement in measurements.items():
            began_s = at_s - round(measurement.length_s)
            if key not in existing:
                commands.append((key, _create(key, began_s - LONGEST_STEP_S)))
            if key not in existing or key in arrived:
                commands.append((key, _absence(key, began_s)))
            values = _values(at_s, 1, measurement.rates)
            commands.append((key, f"update {key}.rrd {values}"))
        commands += [(key, _absence(key, at_s)) for key in left if key in existing]
        errors: dict[str, str] = {}
        for (key, _), answer in zip(commands, self._run([c for _, c in commands])):
            if answer.error:
                errors.setdefault(key, answer.error)
        if errors:
            self._discard_useless(list(errors), at_s)
            raise Refused(
                f"rrdtool cannot write in {self._folder}: {errors[min(errors)]}"
            )

    def prune(self, now_s: float, present: Collection[str]) -> None:
        """Delete the files that no graph reaches back to."""
        # Also those of a killed create.
        for path in vfs.glob(self._folder, "*.rrd*"):
            is_used = path.stem in present and path.suffix == ".rrd"
            if not is_used and now_s - path.stat().st_mtime > KEPT_S:
                path.unlink()

    def rows(self, key: str, start_s: int, end_s: int, step_s: int) -> list[Row]:
        """Return the steps between two times in which something was measured here."""
        if not vfs.exists(self._folder / f"{key}.rrd"):
            return []
        fetch = f"fetch {key}.rrd AVERAGE -r {step_s} -s {start_s} -e {end_s - 1}"
        (answer,) = self._run([fetch])
        if answer.error:
            raise Refused(f"rrdtool cannot read in {self._folder}: {answer.error}")
        rows = []
        for line in answer.lines[2:]:  # after the names and an empty line
            time, _, rest = line.partition(":")
            share, *values = map(float, rest.split())
            rates = Rates(*(v if math.isfinite(v) else None for v in values))
            if share > 0 and rates != Rates():
                rows.append(Row(int(time), share, rates))
        return rows

    def _discard_useless(self, keys: Sequence[str], now_s: int) -> None:
        """A damaged file never takes an update, nor does one from a far future."""
        for key, answer in zip(keys, self._run([f"last {key}.rrd" for key in keys])):
            if answer.error or int(answer.lines[0]) > now_s + DAY:
                (self._folder / f"{key}.rrd").unlink(missing_ok=True)

    def _run(self, commands: Sequence[str]) -> list[_Answer]:
        # rrdtool does not wait for its own locks: a reader would make an update fail.
        argv = [FLOCK, str(self._folder), RRDTOOL, "-"]
        script = "".join(f"{line}\n" for line in (f"cd '{self._folder}'", *commands))
        result = process.run(argv, self._deadline, stdin=script)
        answers = []
        lines: list[str] = []
        for line in result.stdout.splitlines():
            if line.startswith(("OK", "ERROR")):
                answers.append(_Answer(lines, line.partition("ERROR: ")[2]))
                lines = []
            else:
                lines.append(line)
        if len(answers) != len(commands) + 1:
            reason = result.stderr or f"exit code {result.exit_code}"
            raise Refused(f"rrdtool has failed in {self._folder}: {reason}")
        return answers[1:]


def _create(key: str, start_s: int) -> str:
    words = [f"create {key}.rrd --step 1 --start {start_s}"]
    words.append(f"DS:share:GAUGE:{KEPT_S:.0f}:0:1")
    words += [f"DS:{name}:GAUGE:{LONGEST_S}:0:U" for name in Rates._fields]
    for period in PERIODS.values():  # one known second makes a step known
        words.append(f"RRA:AVERAGE:0.9999:{period.step_s}:{period.steps + SPARE_ROWS}")
    return " ".join(words)


def _absence(key: str, until_s: int) -> str:
    return f"update {key}.rrd --skip-past-updates {_values(until_s, 0, Rates())}"


def _values(at_s: int, share: int, rates: Rates) -> str:
    return ":".join("U" if v is None else str(v) for v in (at_s, share, *rates))
