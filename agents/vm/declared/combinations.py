"""Values that their declarations accept, and with which no guest is started.

Pure. Called by ``validate``, and by the reader of the cluster file.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import BadParameter
from vmha.agents.vm.migration import virsh_options

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.parameters import Values

NO_TLS_IN_A_TUNNEL = (
    "a tunnel does not support it; set migration_mode=p2p or direct, or leave it "
    "out and let migration_transport=tls or ssh encrypt the tunnel"
)
# These are refused: if they were ignored, other data would be written to the disks.
_CHANGE_DISKS = ("backingfile", "stateless", "copyindirs")


def check(values: Values) -> None:
    """Raise BadParameter (6) for what would change disks or send memory unencrypted."""
    for parameter in values.deprecated():
        if parameter.name in _CHANGE_DISKS and values.text(parameter.name):
            if parameter.name == "stateless" and not values.flag("stateless"):
                continue
            text = values.text(parameter.name)
            raise BadParameter(parameter.name, text, str(parameter.deprecated))
    virsh = virsh_options.parse(values.text("migrate_options"))
    is_tunnelled, wants_tls = virsh.flag("tunnelled"), virsh.flag("tls")
    if values.given("migration_mode"):
        is_tunnelled = values.text("migration_mode") == "tunnelled"
    if values.given("migration_tls"):
        wants_tls = values.flag("migration_tls")
    if is_tunnelled and wants_tls:
        raise BadParameter("migration_tls", "true", NO_TLS_IN_A_TUNNEL)
