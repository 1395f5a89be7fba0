"""The hosts of this tier are as strict as stock ones, but for what the lab lists."""

from __future__ import annotations

import pwd
from dataclasses import replace

from lab import stock
from lab.hosts import guests

LABS = (stock.HOSTS, stock.QUICK)


def test_libvirt_has_the_packaged_configuration_and_the_listed_settings(alpha, beta):
    for host in (alpha, beta):
        assert stock.differences(host.output, LABS) == []


def test_a_setting_that_is_not_listed_is_found(alpha):
    file = alpha.path(f"{stock.FOLDER}/qemu.conf")
    before = file.read_text()
    try:
        for text in (f'user = "root"\n{before}', f'{before}user = "root"\n'):
            file.write_text(text)
            assert stock.differences(alpha.output, LABS) == ["/etc/libvirt/qemu.conf"]
    finally:
        file.write_text(before)


def test_qemu_has_no_privileges_and_owns_its_disk_only_while_it_runs(alpha, fresh):
    guest = replace(fresh(), disk="/run/guests/owned.raw")
    alpha.run("install", "-m", "600", "-o", "daemon", "/dev/null", guest.disk)
    alpha.run("truncate", "-s", "1M", guest.disk)
    xml = guest.xml().replace("cache='none'", "")
    alpha.virsh("create", guests.put_config(alpha, guest, xml))

    def owner():
        return pwd.getpwuid(alpha.path(guest.disk).stat().st_uid).pw_name

    pid = int(alpha.path(f"/run/libvirt/qemu/{guest.name}.pid").read_text())
    assert stock.privileges(alpha.output, pid) == []
    assert "another user" in stock.privileges(alpha.output, 1)
    assert owner() == stock.USER
    alpha.virsh("destroy", guest.name)
    assert owner() == "daemon"
