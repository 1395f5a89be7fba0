"""What vmha show and vmha power-off ask of a node, with a real guest."""

import json
from dataclasses import replace

from lab.hosts import command, guests
from lab.waiting import ENDLESS_S, until


def ask(host, subcommand, request):
    piped = ("sh", "-c", 'echo "$0" | "$@"', json.dumps(request))
    return json.loads(host.output(*piped, *command.words(subcommand)))


def test_a_power_off_ends_only_a_stop_under_way(alpha, agent, fresh):
    guest = fresh(deaf=True)
    resource = guests.resource(agent, guest)
    request = {"guest": resource.instance}
    assert resource.call(alpha, "start").code == 0
    assert ask(alpha, "node-stop", request) == {"is_stopping": False}
    assert alpha.emulators(guest.uuid)

    stop = resource.begin(alpha, "stop", ENDLESS_S)

    def is_over():
        ask(alpha, "node-stop", request)
        return stop.is_over()

    until(30, is_over, "the stop waits on")
    assert stop.answer().code == 0
    assert alpha.emulators(guest.uuid) == []


def test_a_running_guest_has_load_uptime_and_the_size_that_it_sees(
    alpha, agent, fresh, tmp_path
):
    disk = tmp_path / "disk.raw"
    disk.write_bytes(b"x" * 2**20)
    guest = replace(fresh(), disk=str(disk))
    guests.put_config(alpha, guest)
    resource = guests.resource(agent, guest)
    assert resource.call(alpha, "start").code == 0
    alpha.virsh("blockresize", guest.name, "vda", "64M")
    query = {"is_running": True, "with_load": True, "with_hardware": True}

    (details,) = ask(alpha, "node-guests", {resource.instance: query}).values()

    (shown,) = details["hardware"]["disks"]
    assert (shown["size_bytes"], shown["used_bytes"] // 2**20) == (64 * 2**20, 1)
    assert None not in (details["cpu_percent"], details["uptime_s"])
