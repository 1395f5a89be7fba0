"""The web page in Chromium, behind Cockpit's real login on the nodes of the lab."""

from __future__ import annotations

import base64
from contextlib import closing
from http.client import HTTPConnection
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import pytest
from lab.browser import Browser, Tab
from lab.checkout.source import ROOT
from lab.commands import run
from lab.embedded import sweep, web
from lab.processes import end
from playwright.sync_api import Error, expect

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.cockpit import Site
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

BRIDGE = "cockpit-bridge"  # one for the user, and one for root
LIMITED = "administrative access"
AS_ROOT = """argv => new Promise(resolve =>
    cockpit.spawn(argv, {superuser: "require"}).then(resolve, e => resolve(e.problem)))
"""
NOVNC = "import('./novnc/core/rfb.js').then(module => module.default.name)"


@pytest.fixture(scope="module")
def site(whole_lab: Lab) -> Iterator[Site]:
    whole_lab.recover()
    yield web.serve(whole_lab)
    whole_lab.recover()
    web.stop(whole_lab)


@pytest.fixture(scope="module")
def chromium(site: Site) -> Iterator[Browser]:
    with Browser(site) as started:
        yield started


@pytest.fixture
def browser(
    chromium: Browser, lab: Lab, watch: Watch, request: pytest.FixtureRequest
) -> Iterator[Browser]:
    """A browser without tabs on a whole lab; each tab leaves a last screenshot."""
    for node in lab.nodes:
        web.wait_listening(node)
    yield chromium
    chromium.close_tabs(request.node.name)


def opened(browser: Browser, node: Node, is_admin: bool = True) -> Tab:
    """Log in, and once more if a bridge has died: 287 can segfault as it starts."""
    for _ in range(2):
        earlier = set(node.pids(BRIDGE))
        try:
            tab = browser.open(node.name, is_admin)
            if is_admin:
                expect(tab.frame.locator(".verdict")).to_be_visible()
            else:
                expect(tab.frame.get_by_role("alert")).to_contain_text(LIMITED)
        except (AssertionError, Error) as error:
            if len(set(node.pids(BRIDGE)) - earlier) >= (2 if is_admin else 1):
                raise
            print(error)
        else:
            return tab
    pytest.fail(f"two sessions on {node.name} have lacked a {BRIDGE}")


def test_a_user_logs_in_and_gains_administrative_access(
    lab: Lab, browser: Browser
) -> None:
    tab = opened(browser, lab.node("node2"), is_admin=False)
    expect(tab.frame.get_by_role("alert")).to_contain_text(LIMITED)
    assert tab.frame.evaluate(AS_ROOT, ["true"]) == "access-denied"
    tab.screenshot("limited")
    tab.gain_admin_access()
    expect(tab.frame.locator(".verdict")).to_be_visible()
    assert tab.frame.evaluate(AS_ROOT, ["vmha", "--version"]).startswith("vmha ")
    assert tab.frame.evaluate(AS_ROOT, ["ssh", "node3", "whoami"]) == "root\n"
    assert tab.frame.evaluate(NOVNC) == "RFB"
    assert tab.errors == []


@pytest.mark.usefixtures("site")
def test_lab_web_serves_on_loopback_behind_the_login(lab: Lab) -> None:
    shown = run([str(ROOT / "tests/lab/lab"), "web", "--name", lab.name], 300).stdout
    url, user, password = (line.split()[1] for line in shown.splitlines()[:3])
    address = urlsplit(url)
    assert _login_status(address.netloc, user, "mistyped") == 401
    assert _login_status(address.netloc, user, password) == 200
    (listener,) = run(
        ["ss", "-Hltnp", f"sport = {address.port}"], 30
    ).stdout.splitlines()
    assert listener.split()[3] == f"127.0.0.1:{address.port}"
    # `lab down` ends these processes.
    relays = [p for p in sweep.processes(lab.directory) if f"pid={p.pid}," in listener]
    assert relays
    end(relays)


def _login_status(address: str, user: str, password: str) -> int:
    secret = base64.b64encode(f"{user}:{password}".encode()).decode()
    with closing(HTTPConnection(address, timeout=120)) as connection:
        headers = {"Authorization": f"Basic {secret}"}
        connection.request("GET", "/cockpit/login", headers=headers)
        with connection.getresponse() as response:
            return response.status
