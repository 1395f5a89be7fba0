"""Where a browser finds Cockpit, and a Cockpit that needs no cluster.

That one is a root session without a login. So it has a network namespace of its own,
which only root can enter. Cockpit in the nodes of a lab: ``embedded/web.py``.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from lab.checkout.source import ROOT
from lab.commands import PATH, environment
from lab.images.root import ALONE
from lab.waiting import until

PAGE = ROOT / "heartbeat/web"
NOVNC = Path("/usr/share/novnc")
PORT = 9090
USER = "sysadmin"
# Newer bridges crash without a system bus and a session bus. An empty one does.
BUS_VARIABLES = ("DBUS_SYSTEM_BUS_ADDRESS", "DBUS_SESSION_BUS_ADDRESS")
BUS = """\
<busconfig><listen>{address}</listen><policy context="default">
<allow user="*"/><allow send_destination="*"/><allow receive_sender="*"/>
</policy></busconfig>
"""
WITHOUT_LOGIN = f"""
ip link set lo up
dbus-daemon --fork --config-file=bus.conf
touch isolated
/usr/lib/cockpit/cockpit-ws --address 127.0.0.1 --port {PORT} \
    --local-session=cockpit-bridge
"""


class Site(NamedTuple):
    """A network namespace, its hosts with Cockpit, and USER's password, if any."""

    network: Path
    addresses: Mapping[str, str]
    password: str = ""

    def url(self, host: str = "") -> str:
        """The address of vmha's page on a host (default: the first)."""
        scheme = "https" if self.password else "http"
        return f"{scheme}://{host or next(iter(self.addresses))}:{PORT}/vmha"


def is_listening(pid: int) -> bool:
    """Whether Cockpit's port is open in the network namespace of this process."""
    tables = Path(f"/proc/{pid}/net").glob("tcp*")
    rows = [line.split() for file in tables for line in file.read_text().splitlines()]
    return any(row[1].endswith(f":{PORT:04X}") and row[3] == "0A" for row in rows)


def has_bridge(site: Site) -> bool:
    """Whether a cockpit-bridge lives in the site's network namespace."""
    for name in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            is_bridge = (name / "comm").read_text() == "cockpit-bridge\n"
            if is_bridge and (name / "ns/net").samefile(site.network):
                return True
    return False


@contextmanager
def without_cluster(
    vmha: Path | None = None, environ: Mapping[str, str] | None = None
) -> Iterator[Site]:
    """Serve a copy of this tree's page, which finds the program ``vmha`` on its PATH.

    The default is this tree's command; give it a ``CIB_file`` in ``environ``.
    """
    with tempfile.TemporaryDirectory(prefix="vmha-cockpit-") as name:
        home = Path(name)
        server = subprocess.Popen(
            [*ALONE, "--mount-proc", "--net", "sh", "-euc", WITHOUT_LOGIN],
            cwd=home,
            env=environment({**_furnish(home, vmha), **(environ or {})}),
            stdin=subprocess.DEVNULL,
        )

        def is_ready() -> bool:
            assert server.poll() is None, "Cockpit has ended; see its output"
            return (home / "isolated").exists() and is_listening(server.pid)

        try:
            until(15, is_ready, "Cockpit does not listen")
            yield Site(Path(f"/proc/{server.pid}/ns/net"), {"localhost": "127.0.0.1"})
        finally:
            server.kill()
            server.wait()


def write_command(path: Path) -> Path:
    """Write an executable that runs this tree's ``vmha``."""
    first, _, rest = (ROOT / "heartbeat/bin/vmha").read_text().partition("\n")
    finding = f"import sys; sys.path.insert(0, {str(ROOT / 'tests/path')!r})"
    path.write_text(f"{first}\n{finding}\n{rest}")
    path.chmod(0o755)
    return path


def _furnish(home: Path, vmha: Path | None) -> dict[str, str]:
    """Put page, command and bus into a home; return the variables that lead there."""
    page = home / ".local/share/cockpit/vmha"
    shutil.copytree(PAGE, page)
    for folder in ("core", "vendor"):
        shutil.copytree(NOVNC / folder, page / "novnc" / folder)
    xterm = [sys.executable, ROOT / "packaging/xterm.py", page / "xterm"]
    subprocess.run(xterm, check=True, timeout=300)
    shutil.copytree(ROOT / "docs", page / "manual")
    # Cockpit's own pages would load unseen, and take processor time.
    (home / "cockpit").mkdir()
    (home / "cockpit/systemd.override.json").write_text('{"preload": []}')
    (page / "blank.html").write_text("<!doctype html><p>Between two tests")
    command = home / "vmha"
    if vmha:
        command.symlink_to(vmha.resolve())
    else:
        write_command(command)
    bus = f"unix:path={home}/bus"
    (home / "bus.conf").write_text(BUS.format(address=bus))
    return {
        **dict.fromkeys(BUS_VARIABLES, bus),
        "HOME": str(home),
        "PATH": f"{home}:{PATH}",
        "XDG_CONFIG_DIRS": str(home),
        "XDG_DATA_HOME": str(page.parent.parent),
        "XDG_RUNTIME_DIR": str(home),
    }
