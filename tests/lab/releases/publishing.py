"""A publisher with a key of its own, and a web server on loopback for its release."""

import os
import shutil
import socket
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from lab.checkout.builds import ROOT
from lab.commands import run

ADDRESS = "publisher@example.org"
BUILD_S = 1800


class Publisher:
    """``home`` is GnuPG's folder; the release in ``folder`` is made for ``url``."""

    def __init__(self, home, folder):
        self.home = home
        self.folder = folder
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"

    def gpg(self, *words):
        return run(["gpg", "--homedir", self.home, "--batch", *map(str, words)], 120)

    def make_key(self, address, algorithm="rsa2048", *options):
        generate = ["--quick-generate-key", address, algorithm, "sign", "1y"]
        self.gpg("--passphrase", "", *options, *generate)

    def build(self, *options, tree=ROOT):
        """Run build-release; ``options`` override the usual ones."""
        argv = [f"{tree}/packaging/build-release", "--no-install", "--key", ADDRESS]
        argv += ["--url", self.url, "--output", str(self.folder), *options]
        return run(argv, BUILD_S, check=False, environ={"GNUPGHOME": self.home})

    @contextmanager
    def serving(self, nodes=()):
        """Serve the folder on this machine's loopback, and on that of each node."""
        with ExitStack() as servers:
            servers.enter_context(self._server(os.getpid()))
            for node in nodes:
                enter = node.command([])
                servers.enter_context(self._server(enter[enter.index("-t") + 1]))
            yield

    @contextmanager
    def _server(self, pid):
        argv = ["nsenter", f"--target={pid}", "--net", "setpriv", "--pdeathsig=KILL"]
        argv += ["/usr/bin/python3", "-um", "http.server", "--bind", "127.0.0.1"]
        argv += ["--directory", str(self.folder), str(self.port)]
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert server.stdout.readline().startswith("Serving")
                yield
            finally:
                server.kill()


@contextmanager
def new_publisher():
    """Yield a publisher that has a key and no release yet."""
    home = tempfile.mkdtemp(prefix="vmha-key-")  # short: gpg-agent's socket is in it
    try:
        publisher = Publisher(home, Path(home, "www/release"))
        publisher.make_key(ADDRESS)
        yield publisher
    finally:
        run(["gpgconf", "--homedir", home, "--kill", "all"], 60, check=False)
        shutil.rmtree(home, ignore_errors=True)
