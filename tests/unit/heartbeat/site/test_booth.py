"""The names and the key in booth's file. Source: add_ticket in its src/config.c."""

import itertools
import re
from pathlib import Path

import pytest
from lab.operations.ownership import two_sites

from vmha.heartbeat.cluster.ownership import Ownership, lease_of
from vmha.heartbeat.site import agreement, booth

FILE = 'authfile = /etc/booth/authkey\nticket = "vmha-lease-north"\n'
RED_HAT, DEBIAN = b"\0enable-authfile\0", b"\0authfile\0"


def test_each_site_has_its_own_ticket_that_booth_accepts():
    ends = (itertools.product("-._du", repeat=length) for length in range(5))
    sites = ["a" + "".join(end) for end in itertools.chain(*ends)]
    tickets = {lease_of(site) for site in sites}
    assert len(tickets) == len(sites)
    assert all(re.fullmatch("[A-Za-z0-9-]+", ticket) for ticket in tickets)
    assert lease_of("dc-1") == "vmha-lease-dc-1"  # as in the releases


def test_both_sites_and_the_file_agree_on_an_escaped_ticket(tmp_path, monkeypatch):
    monkeypatch.setattr(booth, "CONFIG", str(tmp_path / "vmha.conf"))
    Path(booth.CONFIG).write_text("ticket = vmha-lease--dc-u1\nacquire-after = 360")
    assert booth.acquire_after_s("dc_1") == 360
    ours = agreement.leased(Ownership("dc_1", 1, "dc.1"), 100)
    assert ours.own_lease == "vmha-lease--dc-u1"
    assert ours._replace(peer="dc_1").own_lease == ""


@pytest.mark.parametrize(
    ("daemon", "text", "remedy"),
    [
        (DEBIAN, FILE, ""),
        (RED_HAT, FILE, "enable-authfile = yes"),
        (RED_HAT, f"enable-authfile = no\n{FILE}", "enable-authfile = yes"),
        (RED_HAT, f"enable-authfile = yes\n{FILE}", ""),
        (DEBIAN, FILE.replace("north", "nord"), '"vmha-lease-north"'),
    ],
)
def test_a_round_warns_of_an_ignored_key_and_of_a_missing_ticket(
    tmp_path, monkeypatch, daemon, text, remedy
):
    north, _ = two_sites(tmp_path, monkeypatch)
    monkeypatch.setattr(booth, "DAEMON", str(tmp_path / "boothd"))
    Path(booth.DAEMON).write_bytes(daemon)
    Path(booth.CONFIG).write_text(f"{text}acquire-after = 900\n")
    north.grant("vmha-lease-north")
    code, _, warnings = north.resume()
    assert (code, "warning" in warnings) == (0, bool(remedy))
    assert remedy in warnings
