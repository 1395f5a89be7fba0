"""Each finding leads to a page that exists."""

from lab.checkout.source import ROOT

from vmha.heartbeat.doctor import catalogue


def test_each_check_has_the_page_of_its_topic():
    pages = {check.id: catalogue.manual(check) for check in catalogue.checks()}
    assert pages["fencing-disabled"] == "explanation/fencing.md"
    for page in pages.values():
        assert (ROOT / "docs" / page.partition("#")[0]).is_file()
