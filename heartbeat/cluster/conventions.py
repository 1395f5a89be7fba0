"""What a new guest takes from its cluster instead of ``render.recovery``'s default."""

from __future__ import annotations

import os
from dataclasses import replace

from vmha.agents.cib import GUEST_AGENTS
from vmha.agents.cib import Configuration as Cib
from vmha.heartbeat.render.configuration import Primitive
from vmha.heartbeat.render.recovery import CRASHES, SSH, THRESHOLD, TRANSPORT

CLIENT_CERTIFICATE = "/etc/pki/libvirt/clientcert.pem"
"""libvirt needs it to reach another node by TLS."""


def transport(cib: Cib) -> str:
    """Return a new guest's transport: the one that all others use, else ssh."""
    unnamed = "tls" if os.path.exists(CLIENT_CERTIFICATE) else ""
    used = set()
    for name in cib.of_agents(GUEST_AGENTS):
        given = cib.parameters(name) or {}
        if not given.get("remoteuri"):
            used.add(given.get(TRANSPORT) or unnamed)
    used.discard("")
    return used.pop() if len(used) == 1 else SSH


def with_threshold(cib: Cib, guest: Primitive) -> Primitive:
    """Return a new guest without vmha's threshold, if the cluster has its own."""
    shared = cib.pairs(cib.root.find("configuration/rsc_defaults"), "meta_attributes")
    if THRESHOLD in shared and guest.meta.get(THRESHOLD) == CRASHES:
        meta = {name: text for name, text in guest.meta.items() if name != THRESHOLD}
        return replace(guest, meta=meta)
    return guest
