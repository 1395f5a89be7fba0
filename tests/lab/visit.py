"""What a person does on the web page, with a cluster or without one."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from playwright.sync_api import Locator, expect

from lab.browser import DESKTOP, PHONE, Tab

STEP_S = 400
TALLEST = 2400
Fields = Mapping[str, "str | bool | Path"]
DRAWN = "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"
TOO_WIDE = """[document.documentElement,
    ...document.querySelectorAll("dialog .body, .card")]
    .filter(box => box.scrollWidth > box.clientWidth + 1)
    .map(box => box.textContent.slice(0, 80))"""
BELOW_THE_FOLD = """() => {
    const box = document.querySelector("dialog .body") ?? document.documentElement;
    return Math.ceil(1.1 * (box.scrollHeight - box.clientHeight));
}"""


class Visit:
    """One tab. A thorough visit checks and photographs each view in three looks."""

    def __init__(self, tab: Tab, is_thorough: bool) -> None:
        self.tab = tab
        self.frame = tab.frame
        self.dialog = self.frame.get_by_role("dialog")
        self.is_thorough = is_thorough

    def at(self, path: str) -> None:
        """Open an address of the page, such as ``guests/db/backups``."""
        self.frame.evaluate("path => { location.hash = `#/${path}`; }", path)
        self.frame.evaluate(DRAWN)

    def go(self, *links: str) -> None:
        """Follow these links, one after the other."""
        for name in links:
            self._click(self.frame.get_by_role("link", name=name, exact=True).first)

    def press(self, name: str, menu: str = "") -> None:
        """Press a button, or an entry of the menu with this label."""
        if menu:
            # Its name may begin with what it shows: "More: Actions of db".
            label = re.escape(menu).replace("/", r"\/")
            named = re.compile(rf"^(\w+: )?{label}$")
            self._click(self.frame.get_by_role("button", name=named))
        within = self.dialog if self.dialog.count() else self.frame
        role = "menuitem" if menu else "button"
        self._click(within.get_by_role(role, name=name).first)

    def sees(self, text: str | re.Pattern[str]) -> None:
        """Wait until this text is visible."""
        found = self.frame.get_by_text(text).locator("visible=true")
        expect(found.first).to_be_visible()

    def fill(self, fields: Fields) -> None:
        """Fill in the dialog's fields by their labels; a choice by its value."""
        for label, value in fields.items():
            legend = self.frame.locator("legend").get_by_text(label, exact=True)
            group = self.dialog.locator("fieldset", has=legend)
            field = self.dialog.get_by_label(label, exact=True).or_(group).first
            folded = field.locator("xpath=ancestor::details[not(@open)]/summary")
            kind = field.evaluate("field => field.type")
            if folded.count():
                folded.click()
            unit = self.dialog.get_by_label(f"Unit of {label}", exact=True)
            if kind == "fieldset":
                field.locator(f'input[value="{value}"]').check()
            elif kind == "select-one":
                field.select_option(value)
            elif kind in ("checkbox", "radio"):
                field.set_checked(bool(value))
            elif kind == "file":
                field.set_input_files(value)
            elif value and unit.count():
                field.fill(value[:-1])
                unit.select_option(value[-1])
            else:
                field.fill(value)
            self.frame.evaluate(DRAWN)

    def plan(self, title: str, fields: Fields | None = None, menu: str = "") -> None:
        """Open an operation, fill in its form if it has one, and wait for the plan."""
        self.press(title, menu)
        self.dialog.locator(".body.form, .body.plan").wait_for()
        self.fill(fields or {})
        if self.dialog.locator(".body.form").count():
            self.press("Show the plan")
        self._planned()

    def consent(self, shows: str = "", risk: str = "") -> None:
        """Read the plan, accept the risk with this flag, and consent."""
        while not self.dialog.locator(".body.task").count():  # it may be planned anew
            plan = self._planned()
            if risk and not plan.get_by_label(risk).is_checked():
                self._click(plan.get_by_label(risk))
                continue
            button = self.dialog.locator("form > .actions > button").first
            assert button.is_enabled(), plan.inner_text()
            assert shows in plan.inner_text(), plan.inner_text()
            self._photograph("plan")
            self._click(button)

    def finish(self) -> str:
        """Wait for the task's success, close the dialog, and return what it said."""
        ending = self.dialog.locator("[role=status] > .message").first
        ending.wait_for(timeout=1000 * STEP_S)
        text = self.dialog.inner_text()
        assert "good" in ending.get_attribute("class"), text
        self._photograph("result")
        self.press("Close")
        return text

    def begin(
        self,
        title: str,
        fields: Fields | None = None,
        shows: str = "",
        risk: str = "",
        menu: str = "",
    ) -> None:
        """Start an operation."""
        self.plan(title, fields, menu)
        self.consent(shows, risk)

    def do(
        self,
        title: str,
        fields: Fields | None = None,
        shows: str = "",
        risk: str = "",
        menu: str = "",
    ) -> str:
        """Carry an operation out, and return what the dialog said of its success."""
        self.begin(title, fields, shows, risk, menu)
        return self.finish()

    def look(self, name: str) -> None:
        """Check the view for errors and overflow; if thorough, also with axe."""
        self.frame.evaluate(DRAWN)
        expect(self.frame.locator(".reading, .refreshing")).to_have_count(0)
        findings = self._too_wide(name)
        if self.is_thorough:
            findings += self._examine(f"{name}-phone", "light", PHONE)
            findings += self._examine(f"{name}-dark", "dark", DESKTOP)
            findings += self._examine(name, "light", DESKTOP)
            self.resize(*DESKTOP)
        assert not findings + self.tab.errors, "\n".join(findings + self.tab.errors)

    def resize(self, width: int, height: int) -> None:
        """Change the window's size."""
        self.tab.page.set_viewport_size({"width": width, "height": height})
        self.frame.evaluate(DRAWN)

    def _examine(self, name: str, theme: str, size: tuple[int, int]) -> list[str]:
        width, height = size
        self.tab.page.emulate_media(color_scheme=theme)
        self.resize(width, height)
        expect(self.frame.locator("html.dark")).to_have_count(int(theme == "dark"))
        if below := self.frame.evaluate(BELOW_THE_FOLD):
            self.resize(width, min(height + below, TALLEST))
        self.tab.screenshot(name)
        serious = [f"{name}: {text}" for text in self.tab.accessibility_findings()]
        return serious + self._too_wide(name)

    def _too_wide(self, name: str) -> list[str]:
        return [f"{name}: too wide: {text}" for text in self.frame.evaluate(TOO_WIDE)]

    def _planned(self) -> Locator:
        plan = self.dialog.locator(".body.plan")
        plan.wait_for()
        expect(plan.locator(".waiting")).to_have_count(0)
        return plan

    def _photograph(self, step: str) -> None:
        if self.is_thorough:
            title = self.dialog.locator("#dialog-title").inner_text().lower()
            self.tab.screenshot("-".join([step, *re.findall(r"\w+", title)[:5]]))

    def _click(self, control: Locator) -> None:
        control.click()
        self.frame.evaluate(DRAWN)
