"""A definition that not every node has taken is withdrawn, and its firmware stays."""

import shlex

from lab.hosts import guests

from vmha.agents.hypervisor.uri import SYSTEM
from vmha.heartbeat.cluster.definitions import Persistent

TPM = "<tpm><backend type='emulator' version='2.0'/></tpm></devices>"
UEFI = """</type><loader readonly='yes' type='pflash'>/run/guests/flash.fd</loader>
<nvram>{}</nvram>"""


def test_a_withdrawn_definition_leaves_uefi_variables_and_tpm_state(alpha, fresh):
    guest = fresh()
    nvram = f"/run/guests/{guest.name}.nvram"
    tpm = f"/var/lib/libvirt/swtpm/{guest.uuid}/tpm2/tpm2-00.permall"
    states = [alpha.path(nvram), alpha.path(tpm)]
    for state in states:
        state.parent.mkdir(parents=True, exist_ok=True)
        state.write_text("the only copy")
    xml = guest.xml().replace("</type>", UEFI.format(nvram)).replace("</devices>", TPM)
    path = shlex.quote(guests.put_config(alpha, guest, xml))
    place = Persistent(guest.uuid, SYSTEM)

    alpha.run("sh", "-c", f"({place.made()}) <{path}")
    assert guest.name in alpha.virsh("list", "--all", "--name").split()
    alpha.run("sh", "-c", f"({place.removed()}) <{path}")
    assert guest.name not in alpha.virsh("list", "--all", "--name").split()
    assert [state.exists() for state in states] == [True, True]
