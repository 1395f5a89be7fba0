"""One Cockpit and one Chromium for all tests of the page; each test loads it anew."""

import os
import tempfile
from pathlib import Path

import pytest
from lab.answering import answering
from lab.browser import DESKTOP, WAIT_MS, Browser
from lab.clusters import office
from lab.cockpit import has_bridge, without_cluster
from lab.visit import Visit
from playwright.sync_api import Error, expect

LIMIT_MS = int(os.environ.get("VMHA_WEB_WAIT_MS", WAIT_MS))
# The page ends, but its frame stays: Cockpit's shell is costly to load.
LEAVE = "setTimeout(() => location.replace('blank.html'))"
LOAD = "path => { setTimeout(() => location.replace(`index.html#/${path}`)); }"


@pytest.fixture(scope="session")
def shared_vmha():
    with (
        tempfile.TemporaryDirectory(prefix="vmha-page-") as folder,
        answering(Path(folder)) as vmha,
    ):
        yield vmha


@pytest.fixture(scope="session")
def office_cib(shared_vmha):
    return office.save(shared_vmha.cib, office.cluster_file()).read_bytes()


@pytest.fixture(scope="session")
def shared_tab(shared_vmha, office_cib):
    environ = {"CIB_file": str(shared_vmha.cib)}
    shared_vmha.answer("watch", None, "error")
    for _ in range(2):
        with (
            without_cluster(shared_vmha.program, environ) as site,
            Browser(site) as browser,
        ):
            if tab := opened(browser):
                tab.page.context.set_default_timeout(LIMIT_MS)
                expect.set_options(timeout=LIMIT_MS)
                navigate(tab, LEAVE)
                yield tab
                return
    pytest.fail("cockpit-bridge has crashed twice")


def opened(browser):
    """Return None if Cockpit's own bridge has died: 287 can segfault as it starts."""
    try:
        tab = browser.open()
        assert tab.errors == []
        expect(tab.frame.get_by_role("alert")).to_contain_text("cannot read")
    except (AssertionError, Error):
        if has_bridge(browser.site):
            raise
        return None
    return tab


def navigate(tab, script, path=""):
    (frame,) = (frame for frame in tab.page.frames if frame.name.endswith("/vmha"))
    with frame.expect_navigation(timeout=WAIT_MS):
        frame.evaluate(script, path)


@pytest.fixture
def vmha(shared_vmha, office_cib):
    """What the page's commands print; the cluster is ``lab.clusters.office``."""
    shared_vmha.reset()
    shared_vmha.cib.write_bytes(office_cib)
    return shared_vmha


@pytest.fixture
def page(shared_tab, vmha, is_long, request):
    """A function that loads the page at a path, and returns the visit."""
    tab = shared_tab
    failed_before = request.session.testsfailed

    def load(path=""):
        navigate(tab, LEAVE)
        navigate(tab, LOAD, path)
        tab.page.emulate_media(color_scheme="light")
        visit = Visit(tab, is_long)
        visit.resize(*DESKTOP)
        visit.frame.locator(".screen, .message").first.wait_for(timeout=WAIT_MS)
        return visit

    tab.errors.clear()
    yield load
    if request.session.testsfailed > failed_before:
        tab.screenshot(f"failed-{request.node.originalname}")
    errors = [*tab.errors, *vmha.errors]
    navigate(tab, LEAVE)
    assert not errors, "\n".join(errors)
