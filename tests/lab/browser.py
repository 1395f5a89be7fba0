"""Debian's Chromium, driven by Playwright, on vmha's page in Cockpit.

    with Browser(site) as browser:
        tab = browser.open("node2", is_admin=False, theme="dark", size=PHONE)
        tab.frame.get_by_role("link", name="Guests").click()
        tab.screenshot("guests")
        assert tab.errors == tab.accessibility_findings() == []

A site comes from ``lab.embedded.web.serve`` or ``lab.cockpit.without_cluster``. The
browser runs in the site's network namespace, which has no route to anywhere else.
"""

from __future__ import annotations

import shlex
import tempfile
from contextlib import ExitStack
from pathlib import Path

from playwright.sync_api import (
    ConsoleMessage,
    Error,
    Frame,
    Page,
    expect,
    sync_playwright,
)

from lab.checkout.source import ROOT
from lab.cockpit import USER, Site
from lab.commands import environment
from lab.tiers.machine import node_modules

CHROMIUM = "/usr/lib/chromium/chromium"  # without the extensions of Debian's wrapper
FLAGS = ("--disable-background-networking", "--disable-gpu", "--no-proxy-server")
SCREENSHOTS = ROOT / "build/tests/screenshots"
DESKTOP = (1280, 900)
PHONE = (390, 844)
WAIT_MS = 120_000  # it only ends a wait in vain
FRAME = "iframe[name$='/vmha']"
OWN_FILES = "/vmha/"
AXE = """axe.run({preload: false, resultTypes: ["violations"]})
    .then(found => found.violations)"""
SERIOUS = ("serious", "critical")
# noVNC logs this if the page asks for the screen of a guest that has just stopped or
# moved. The page expects it, and tries again.
NO_SCREEN = "Failed when connecting: Connection closed (code: 1000)"


class Tab:
    """One session: Cockpit's shell is ``page``, and vmha's part of it is ``frame``.

    ``errors`` has the console errors and uncaught exceptions of vmha's files. Those
    of Cockpit itself, which misses systemd here, are in ``shell_errors``.
    """

    def __init__(self, page: Page, password: str) -> None:
        self.page = page
        self.errors: list[str] = []
        self.shell_errors: list[str] = []
        self._password = password
        page.on("console", self._note_message)
        page.on("pageerror", self._note_exception)

    @property
    def frame(self) -> Frame:
        """The frame of vmha's page, once it has loaded."""
        frame = self.page.wait_for_selector(FRAME).content_frame()
        frame.wait_for_url(lambda url: OWN_FILES in url)
        return frame

    def log_in(self) -> None:
        """Fill in Cockpit's login form; the session has limited access."""
        self.page.fill("#login-user-input", USER)
        self.page.fill("#login-password-input", self._password)
        self.page.click("#login-button")

    def gain_admin_access(self) -> None:
        """Press "Limited access" in the shell, and give sudo the password."""
        self.page.get_by_role("button", name="Limited access").click()
        dialog = self.page.get_by_role("dialog")
        dialog.locator("input[type=password]").fill(self._password)
        dialog.get_by_role("button", name="Authenticate").click()
        dialog.wait_for(state="detached")
        # Not by role: after a dialog, Cockpit 287 may hide its shell from such queries.
        self.page.locator("button:visible", has_text="Administrative access").wait_for()

    def accessibility_findings(self) -> list[str]:
        """Return what axe-core finds serious or critical in the frame."""
        frame = self.frame
        # Not a script element: the content security policy stays in force.
        if not frame.evaluate("'axe' in window"):
            frame.evaluate((node_modules() / "axe-core/axe.min.js").read_text())
        violations = frame.evaluate(AXE)
        return [
            f"{rule['id']}: {element['html']}: {element['failureSummary']}"
            for rule in violations
            for element in rule["nodes"]
            if element["impact"] in SERIOUS
        ]

    def screenshot(self, name: str) -> Path:
        """Save what the window shows."""
        path = SCREENSHOTS / f"{name}.png"
        self.page.screenshot(path=path, caret="initial")
        return path

    def close(self) -> None:
        """Close the tab without logging out."""
        self.page.context.close()

    def _note_message(self, message: ConsoleMessage) -> None:
        if message.type == "error" and message.text != NO_SCREEN:
            self._note(f"{message.text} {message.location['url']}")

    def _note_exception(self, error: Error) -> None:
        self._note(error.stack or error.message)

    def _note(self, error: str) -> None:
        """An error that names no file may be ours, so it counts as ours."""
        is_shells = "://" in error and OWN_FILES not in error
        (self.shell_errors if is_shells else self.errors).append(error)


class Browser:
    """Chromium for one site; a thread can have only one at a time."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.tabs: list[Tab] = []

    def __enter__(self) -> Browser:
        names = ",".join(f"MAP {n} {ip}" for n, ip in self.site.addresses.items())
        enter = ["nsenter", f"--net={self.site.network}", "--", CHROMIUM]
        expect.set_options(timeout=WAIT_MS)
        with ExitStack() as stack:
            home = stack.enter_context(tempfile.TemporaryDirectory(prefix="vmha-web-"))
            starter = Path(home, "chromium")
            starter.write_text(f'#!/bin/sh\nexec {shlex.join(enter)} "$@"\n')
            starter.chmod(0o700)
            self._chromium = stack.enter_context(sync_playwright()).chromium.launch(
                executable_path=starter,
                args=[*FLAGS, f"--host-resolver-rules={names}"],
                env=environment({"HOME": home}),
            )
            stack.callback(self._chromium.close)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def open(
        self,
        node: str = "",
        is_admin: bool = True,
        theme: str = "light",
        size: tuple[int, int] = DESKTOP,
    ) -> Tab:
        """Open the page of a node (default: the first) in a new session."""
        assert is_admin or self.site.password, "limited access needs a login"
        context = self._chromium.new_context(
            color_scheme=theme, locale="en-US", ignore_https_errors=True
        )
        context.set_default_timeout(WAIT_MS)
        tab = Tab(context.new_page(), self.site.password)
        self.tabs.append(tab)
        tab.page.goto(self.site.url(node))
        if self.site.password:
            tab.log_in()
            if is_admin:
                tab.gain_admin_access()
        # Only now: on a phone, the shell's buttons have no text.
        tab.page.set_viewport_size({"width": size[0], "height": size[1]})
        tab.frame.wait_for_load_state()
        return tab

    def close_tabs(self, screenshot: str) -> None:
        """Close every tab, after a last screenshot of each."""
        while self.tabs:
            tab = self.tabs.pop()
            if not tab.page.is_closed():
                tab.screenshot(f"{screenshot}-{len(self.tabs) + 1}")
            tab.close()
