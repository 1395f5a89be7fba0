"""Drives a site in a random order, and checks invariants 1 to 4 after every step.

The model knows only what it has done itself: what the guest has written, what each copy
must contain, and which disks a restore has to keep. It reads no record of a restore.
After each step the guest writes, so no two states of its disks are alike.
"""

import json
import random

from lab.backups.killing import KILLED

YEAR_S = 365 * 86400.0
BLOCKS = 4
WEIGHTS = {
    "back_up": 9,
    "restore": 6,
    "revert": 3,
    "confirm": 3,
    "enable": 1,
    "crash": 2,
    "migrate": 1,
    "damage": 2,
    "fill": 1,
    "jump": 1,
    "keep_fewer": 1,
    "replace_guest": 0.3,
}


class Model:
    """``effects`` is about how many effects a restore has on this site."""

    def __init__(self, site, seed, effects):
        self.site, self.random, self.effects = site, random.Random(seed), effects
        self.log = []
        self.disk = site.content()
        self.taken = {}  # what each copy that was ever there must contain
        self.foreign, self.damaged, self.sound = set(), set(), set()
        self.former = None  # the disks from before a restore that is not confirmed
        self.is_unsure = False  # a killed confirmation may have deleted them
        # While the guest is stopped: the copies, and the disks, that were asked for.
        self.asked, self.returning = set(), []
        self.is_full, self.writes = False, 0

    def play(self, steps):
        """Take so many steps, and then bring the guest back."""
        self._write()
        self.keep_fewer("2")
        for _ in range(steps):
            (name,) = self.random.choices([*WEIGHTS], [*WEIGHTS.values()])
            if self.is_full and self.random.random() < 0.3:
                name = "fill"
            if self.asked and self.random.random() < 0.4:
                name = "enable"  # as an administrator would who sees it stopped
            self.log.append(name)
            self._step(getattr(self, name))
        self.site.fill(None)
        self.is_full = False
        if not self.site.node():
            self._step(lambda: self.revert(may_die=False))
        assert self.site.node(), self.log

    def _step(self, action):
        self.site.starts()
        allowed = action() or [self.disk]
        for content in self.site.starts():
            assert content in allowed, ("it has started with other disks", self.log)
        if self.site.node():
            assert self.site.content() in allowed, ("its data are lost", self.log)
            self.asked, self.returning = set(), []
            self._write()
        else:
            said = self.site.vmha("explain", self.site.GUEST).said
            assert "works on its disks" in said, (said, self.log)
        self._check_copies(action in (self.damage, self.replace_guest))

    def _write(self):
        self.writes += 1
        self.site.write(self.random.randrange(BLOCKS), 1 + self.writes % 255)
        self.disk = self.site.content()

    def _run(self, action, *words, may_die=True):
        dies = may_die and self.random.random() < 0.45
        most = self.effects if action != "confirm" else self.effects // 5
        kill_at = 1 + int(self.random.triangular(0, most, 0.7 * most)) if dies else 0
        node = self.site.node() or self.random.choice(self.site.NODES)
        words = ("backup", action, self.site.GUEST, *words)
        answer = self.site.vmha(*words, node=node, kill_at=kill_at)
        self.log.append((node, *words, kill_at, answer.code, answer.said[-300:]))
        return answer

    def _copies(self):
        return {one.parent.name for one in self.site.folder.glob("2*Z/record.json")}

    def _chain(self, name):
        file = self.site.folder / name / "record.json"
        parent = json.loads(file.read_text())["parent"] if file.exists() else ""
        return {name, *(self._chain(parent) if parent else ())}

    def _check_copies(self, may_lose):
        there = self._copies()
        assert self.foreign <= there, ("a foreign copy has expired", self.log)
        own = there - self.foreign
        whole = {one for one in own if self._chain(one) <= there - self.damaged}
        for name in whole - self.sound:
            assert self.site.copied(name) == self.taken[name], (name, self.log)
        assert whole or may_lose or not self.sound, ("the last copy is gone", self.log)
        self.sound = whole

    def back_up(self):
        """Make a copy, which also deletes those that are not kept."""
        if not self.site.node():
            return
        before = self._copies()
        answer = self._run("create", "--json")
        self.taken |= dict.fromkeys(self._copies() - before, self.disk)
        self.damaged -= self._copies() - before  # a deleted one's name may come again
        if answer.code == 0:
            (copy,) = json.loads(answer.out)["copies"]
            assert self._chain(copy["name"]).isdisjoint(self.foreign), self.log
        elif answer.code != KILLED:
            assert self.is_full or self.damaged, self.log
        listed = self.site.vmha("backup", "list", self.site.GUEST, "--json")
        own = json.loads(listed.out)["guests"][self.site.GUEST]["copies"]
        names = {one["name"] for one in own}
        assert names == self._copies() - self.foreign, (names, self._copies(), self.log)

    def restore(self):
        """Ask for any copy: a sound, a damaged or a foreign one."""
        names = sorted(self._copies())
        if not names:
            return None
        likely = sorted(self.asked) or names[-1:]
        name = self.random.choice([*names, *likely * len(names)])
        was_running = bool(self.site.node())
        answer = self._run("restore", "--at", name, "--yes")
        if was_running and self.former is None and name in self.sound:
            assert answer.code in (0, KILLED) or self.is_full, self.log
        if name in self.foreign:
            assert answer.code in (2, KILLED), self.log
            assert bool(self.site.node()) == was_running, self.log
            return None
        has_it = self.site.content() == self.taken[name]
        assert has_it or answer.code != 0, self.log
        if was_running and (has_it or not self.site.node()):
            assert self.former is None or self.is_unsure, self.log
            self.former, self.is_unsure = self.disk, False
        self.asked.add(name)
        return self._settled([self.disk, self.taken[name], *self.returning])

    def revert(self, may_die=True):
        """Undo the restore; unless it is confirmed, that must work."""
        former, was_running = self.former, bool(self.site.node())
        answer = self._run("revert", "--yes", may_die=may_die)
        if former is None:
            return None
        if not (self.is_unsure or self.is_full):
            assert answer.code in (0, KILLED), self.log
        if answer.code == 0 and not self.is_unsure:
            assert self.site.content() == former, self.log
        self.returning = [former]
        still = [] if was_running else [self.taken[name] for name in self.asked]
        return self._settled([former, self.disk, *still])

    def confirm(self):
        """Accept the restore. That starts a guest which a killed one has left."""
        answer = self._run("confirm", "--yes")
        allowed = self.enable(is_asked=False)
        if answer.code == 0:
            self.former = None
        self.is_unsure = self.is_unsure or answer.code == KILLED
        return allowed

    def enable(self, is_asked=True):
        """Ask Pacemaker to start the guest, whatever is open."""
        if is_asked:
            self.site.enable()
        restored = [self.taken[name] for name in self.asked]
        return self._settled([self.disk, *restored, *self.returning])

    def _settled(self, allowed):
        """Note it if the guest runs with its disks from before the restore again."""
        if self.site.node() and self.site.content() == self.former:
            self.former = None
        return allowed

    def crash(self):
        """Kill the guest."""
        if self.site.node():
            self.site.crash()

    def migrate(self):
        """Move the guest live."""
        if self.site.node():
            self.site.migrate()

    def damage(self):
        """Change one byte of any file in a copy but its record."""
        names = sorted(self._copies() - self.foreign)
        if names:
            name = self.random.choice([*names, names[-1]])
            files = sorted((self.site.folder / name).iterdir())
            file = self.random.choice([f for f in files if f.suffix != ".json"])
            with file.open("r+b") as content:
                at = content.seek(self.random.randrange(file.stat().st_size))
                byte = content.read(1)[0]
                content.seek(at)
                content.write(bytes([(byte + 1) % 256]))
            self.damaged.add(name)
            self.log.append((name, file.name, at))

    def fill(self):
        """Fill the folder of copies, or make room again."""
        self.is_full = not self.is_full
        left = self.random.choice((0, 8192, 300_000))
        self.site.fill(left if self.is_full else None)

    def jump(self):
        """Set the clock of one node, or of all machines."""
        by_s = self.random.choice((0.0, 0.0, YEAR_S, -YEAR_S, 9 * 86400.0))
        self.site.clock = (by_s, self.random.random() < 0.5)
        self.log.append(self.site.clock)

    def keep_fewer(self, counts="1222x"):
        """Keep one or two copies, or have a setting that cannot be read."""
        self.site.set_meta("vmha-backup-keep-last", self.random.choice(counts))
        for period in ("daily", "weekly"):
            self.site.set_meta(f"vmha-backup-keep-{period}", "0")

    def replace_guest(self):
        """Delete the guest, and give its name to another one."""
        if not self.site.node() or self.former is not None:
            return None
        self.site.new_guest()
        self.foreign = self._copies()
        return [self.site.content()]
