"""A site drill on a single server, with real guests."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from uuid import uuid5

import pytest
from lab.hosts.command import words
from lab.images import agent, uefi
from lab.images.guest import NAMESPACE
from lab.operations.site_drill import put_replica
from lab.sites_line import TwoSites
from lab.waiting import until

from vmha.heartbeat.records import replicas

NODE = "192.0.2.1"


@pytest.fixture
def south(tmp_path, monkeypatch):
    return TwoSites(tmp_path, monkeypatch).south


def drill(host, *more):
    argv = words("site", "drill", "--json", *more)
    environ = {"VMHA_SITES": str(replicas.sites_folder())}
    said = host.run(*argv, check=False, environ=environ, timeout_s=500)
    assert said.stdout, said.stderr
    left = host.virsh("list") + host.output("ip", "link") + host.output("ip", "netns")
    assert "vmha-trial" not in left
    return json.loads(said.stdout)


@contextmanager
def running_drill(host, script):
    script.write_text('#!/bin/sh\ntest -e "$0.ends"\n')
    script.chmod(0o755)
    with ThreadPoolExecutor() as pool:
        report = pool.submit(drill, host, "--script", str(script))
        try:
            yield report
        finally:
            Path(f"{script}.ends").touch()
            print(report.result())


def shell(host, guest):
    def virsh(*arguments):
        return host.run("virsh", *arguments, check=False).stdout

    return partial(agent.shell, virsh, guest)


def test_guests_whose_long_names_begin_alike_boot_together(alpha, south):
    for number in "12":
        put_replica(south, "w" * 50 + number)
    report = drill(alpha, "--timeout", "1")
    assert [g["outcome"] for g in report["guests"]] == ["unconfirmed"] * 2, report


@pytest.mark.long
def test_guests_have_their_firmware_and_reach_only_each_other(alpha, south, tmp_path):
    def definition(name, mac):
        uuid, serial = uuid5(NAMESPACE, name), f"/run/serial/{name}"
        where = {"folder": tmp_path, "bridge": "office", "serial": serial}
        xml = uefi.DOMAIN.format(name=name, uuid=uuid, **where)
        return xml.replace("07:01", mac).replace("qcow2", "raw")

    def reaches(guest, address):
        ping = f"if ping -c 1 -W 5 {address} >/dev/null; then echo yes; fi"
        return bool(guest(ping))

    alpha.run("ip", "link", "add", "office", "up", "type", "bridge")
    try:
        alpha.run("ip", "address", "add", f"{NODE}/24", "dev", "office")
        disk = Path(shutil.copy(uefi.disk(), tmp_path / "db.raw"))
        (tmp_path / "db.xml").write_text(definition("db", "07:01"))
        alpha.virsh("create", str(tmp_path / "db.xml"))
        uefi.remember(shell(alpha, "db"), "north")
        assert reaches(shell(alpha, "db"), NODE)
        alpha.virsh("destroy", "db")
        state = "tpm2/tpm2-00.permall"
        tpm = alpha.path(f"/var/lib/libvirt/swtpm/{uuid5(NAMESPACE, 'db')}/{state}")
        sources = {"nvram.fd": tmp_path / "db.fd", f"tpm/{state}": tpm}
        files = {name: file.read_bytes() for name, file in sources.items()}
        for name, mac in (("app", "07:02"), ("db", "07:01")):
            xml = definition(name, mac)
            image = put_replica(south, name, xml, disk.read_bytes(), files) / "vda.raw"
        changed_ns = image.stat().st_ctime_ns
        with running_drill(alpha, tmp_path / "is-well") as report:
            until(
                60, lambda: report.done() or "trial-db" in alpha.virsh("list"), "none"
            )
            assert not report.done()
            app, db = (shell(alpha, f"vmha-trial-{name}") for name in ("app", "db"))
            assert uefi.remembered(db) == ("north",) * 3
            uefi.remember(db, "drill")
            assert "52:54:00:00:07:02" in app("cat /sys/class/net/eth0/address")
            app("/usr/sbin/ip address flush eth0")
            app("/usr/sbin/ip address add 192.0.2.6/24 dev eth0")
            assert reaches(db, "192.0.2.6")
            assert not reaches(db, NODE)
        assert report.result()["is_confirmed"]
        assert image.stat().st_ctime_ns == changed_ns
        assert drill(alpha, "db")["is_confirmed"], "by its guest agent"
    finally:
        alpha.run("ip", "link", "delete", "office")
