"""What the tiers need on the machine: Debian packages and folders of pinned tools.

Every package installed is named first. Services of new packages are not started:
a test machine should not become a cluster node because pacemaker was installed.
The tools live outside the checkout, in folders named by what is in them.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import re
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from subprocess import DEVNULL, PIPE
from subprocess import run as call

from lab.checkout.ocf_root import OTHER_PYTHON

from .child import Console, run_quietly

CACHE = Path("/var/cache/vmha-dev")
PYTHON = "/usr/bin/python3"
REQUIREMENTS = Path(__file__).with_name("requirements.txt")
# vmha's libraries for another Python, which cannot use those of the distribution.
LIBRARIES = Path(__file__).with_name("libraries.txt")
# Write the lock with `npm install --omit-lockfile-registry-resolved`, and delete its
# "funding" and "deprecated" entries: no file here names a registry or a sponsor.
NPM_FILES = [Path(__file__).with_name(f"package{end}.json") for end in ("", "-lock")]
# The tiers' PATH has only the distribution's programs, so this variable names Node.js.
NODE = "VMHA_NODE"
POLICY = Path("/usr/sbin/policy-rc.d")
POLICY_TEXT = "#!/bin/sh\n# vmha's tests/all: no service starts now\nexit 101\n"
APT_LIMIT_S = 1200
PIP_LIMIT_S = 600
NPM_LIMIT_S = 600
AUTOGROUP = Path("/proc/sys/kernel/sched_autogroup_enabled")


class SetUpError(Exception):
    """The machine could not be prepared; the text says what failed."""


def environment() -> dict[str, str]:
    """Make the environment of every tier from the caller's.

    The distribution's programs come first in PATH; bytecode is written, because
    start-up is measured as it is on an installed system.
    """
    dropped = ("PYTHONDONTWRITEBYTECODE", "PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV")
    dropped += (OTHER_PYTHON,)
    kept = {name: text for name, text in os.environ.items() if name not in dropped}
    kept.update(
        DEBIAN_FRONTEND="noninteractive",
        LC_ALL="C.UTF-8",
        PATH="/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin",
        PYTHONUNBUFFERED="1",
    )
    return {**kept, NODE: _node()}


def _node() -> str:
    return os.environ.get(NODE) or shutil.which("node") or ""


def with_node() -> tuple[str, ...]:
    """Return the words before a program that is to run with the caller's Node.js."""
    return ("env", f"PATH={Path(_node()).parent}:{environment()['PATH']}")


def require_node() -> None:
    """Refuse a Node.js that is missing, or older than package.json allows."""
    wanted = json.loads(NPM_FILES[0].read_bytes())["engines"]["node"].removeprefix(">=")
    node = shutil.which(_node())
    found = f"{_node() or 'node'} was not found"
    if node:
        said = call([node, "--version"], stdout=PIPE, timeout=60, check=False).stdout
        major = re.match(rb"v(\d+)\.", said)
        if major and int(major[1]) >= int(wanted):
            return
        found = f"{node} is {said.decode(errors='replace').strip() or 'broken'}"
    raise SetUpError(
        f"the checks of the web page need Node.js {wanted} or later, but {found}; "
        f"install it, or put its path into the variable {NODE}"
    )


def install(packages: Sequence[str], console: Console, may_install: bool) -> None:
    """Install with apt what is missing of `packages`."""
    missing = sorted(name for name in set(packages) if not _installed(name))
    if not missing:
        return
    names = " ".join(missing)
    if not may_install:
        raise SetUpError(f"missing packages: {names} (apt-get install {names})")
    console.line(f"installing with apt: {names}")
    with _services_stay_down():
        _apt(console, "update", "-qq")
        _apt(console, "install", "-qq", "-y", "--no-install-recommends", *missing)


def find_python(name: str) -> Path:
    """Return the interpreter that ``name`` starts, behind any link or launcher."""
    found = shutil.which(name)
    if not found:
        raise SetUpError(f"{name} was not found; install it, or give its path")
    asked = [found, "-I", "-c", "import sys; print(sys.executable)"]
    said = call(asked, stdout=PIPE, stderr=DEVNULL, timeout=60, check=False)
    python = os.fsdecode(said.stdout.strip())
    if said.returncode or not os.path.isfile(python):
        raise SetUpError(f"{found} does not start a Python 3")
    return Path(python).resolve()


def tools(console: Console, may_install: bool, other: Path | None = None) -> Path:
    """Return the folder of the pinned tools; make it when it is not there yet.

    It is a virtual environment of the system's Python, or of the ``other`` one.
    """
    if other:
        venv = [str(other), "-m", "venv"]
        files = [REQUIREMENTS, LIBRARIES]
    else:
        venv = [PYTHON, "-m", "venv", "--system-site-packages"]
        files = [REQUIREMENTS]
    text = "".join(file.read_text(encoding="utf-8") for file in files)
    version = call([venv[0], "-VV"], stdout=PIPE, timeout=60, check=True).stdout
    digest = hashlib.sha256(text.encode() + version).hexdigest()[:12]
    place = CACHE / digest
    pinned = text.split()
    _provide(place, pinned, partial(_with_pip, venv, pinned), console, may_install)
    return place


def node_modules() -> Path:
    """Return where the pinned tools for JavaScript are, once they are installed."""
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in NPM_FILES))
    return CACHE / f"npm-{digest.hexdigest()[:12]}/node_modules"


def javascript_tools(console: Console, may_install: bool) -> None:
    """Fill ``node_modules()`` when it is not there yet."""
    pinned = json.loads(NPM_FILES[0].read_bytes())["devDependencies"]
    names = [f"{name}@{version}" for name, version in pinned.items()]
    _provide(node_modules().parent, names, _with_npm, console, may_install)


def _provide(
    place: Path,
    names: Sequence[str],
    make: Callable[[Path, Console], None],
    console: Console,
    may_install: bool,
) -> None:
    CACHE.mkdir(parents=True, exist_ok=True)
    with place.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (place / "complete").exists():
            return
        if not may_install:
            raise SetUpError(f"missing tools: {', '.join(names)}")
        console.line(f"installing in {place}: {', '.join(names)}")
        shutil.rmtree(place, ignore_errors=True)
        make(place, console)
        (place / "complete").touch()


def _with_npm(place: Path, console: Console) -> None:
    place.mkdir()
    for file in NPM_FILES:
        shutil.copy(file, place)
    npm = ("npm", "ci", "--prefix", str(place), "--cache", str(place / "cache"))
    quiet = ("--no-audit", "--no-fund", "--no-update-notifier")
    argv = (*with_node(), *npm, "--include=dev", "--ignore-scripts", *quiet)
    _run(console, argv, NPM_LIMIT_S)


def _with_pip(
    venv: Sequence[str], pinned: Sequence[str], place: Path, console: Console
) -> None:
    pip = (str(place / "bin/python"), "-m", "pip", "install", "-q", "--no-input")
    _run(console, (*venv, str(place)), PIP_LIMIT_S)
    _run(console, (*pip, "--disable-pip-version-check", *pinned), PIP_LIMIT_S)


def _installed(package: str) -> bool:
    query = ["dpkg-query", "-W", "-f", "${db:Status-Status}", package]
    answer = call(query, stdout=PIPE, stderr=DEVNULL, timeout=60, check=False)
    return answer.stdout == b"installed"


def _apt(console: Console, *words: str) -> None:
    _run(console, ("apt-get", "-o", "Dpkg::Use-Pty=0", *words), APT_LIMIT_S)


def _run(console: Console, argv: Sequence[str], limit_s: float) -> None:
    """Run a step of the set-up; its output is in the log, and shown if it fails."""
    ended = run_quietly(argv, console, Path("/"), environment(), limit_s)
    if ended.exit_code:
        raise SetUpError(f"failed: {' '.join(argv)}")


@contextmanager
def _services_stay_down() -> Iterator[None]:
    """Forbid packages to start services while apt runs, as Debian's policy allows.

    A machine with a policy of its own keeps it. What a killed run of ours left is
    recognised by its text and removed.
    """
    ours = not POLICY.exists() or POLICY.read_text(errors="replace") == POLICY_TEXT
    if ours:
        POLICY.write_text(POLICY_TEXT, encoding="utf-8")
        POLICY.chmod(0o755)
    try:
        yield
    finally:
        if ours:
            with suppress(FileNotFoundError):
                POLICY.unlink()


@contextmanager
def nice_applies_to_all() -> Iterator[None]:
    """Let nice(1) apply between sessions, not only within one.

    Linux shares the processors equally between sessions (sched(7), autogroup). Each
    daemon has its own, so those of a tier that gives way would get as much as the rest.
    """
    try:
        before = AUTOGROUP.read_text(encoding="ascii")
        AUTOGROUP.write_text("0\n", encoding="ascii")
    except OSError:  # a kernel without it, or a container
        yield
        return
    try:
        yield
    finally:
        AUTOGROUP.write_text(before, encoding="ascii")


def caches(place: Path) -> Mapping[str, str]:
    """Keep the tools' caches out of a checkout that may belong to another user."""
    return {
        "RUFF_CACHE_DIR": str(place / "cache/ruff"),
        "MYPY_CACHE_DIR": str(place / "cache/mypy"),
        "HYPOTHESIS_STORAGE_DIRECTORY": str(place / "cache/hypothesis"),
    }
