"""Parameters about migration to another node."""

from __future__ import annotations

from vmha.agents.protocol.parameters import BOOLEAN, INTEGER, SELECT, STRING, Parameter
from vmha.agents.vm.declared.checks import (
    memory_uri,
    migrate_options,
    one_word,
    remote_uri,
    transport,
    user_name,
)

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "migration_transport",
        STRING,
        "Transport to the target's libvirt",
        "Transport for the connection to the target's libvirt, such as tls, tcp or "
        "ssh. Default: libvirt's own, which is tls. It becomes part of the remote "
        "URI, as in qemu+ssh://node2/system. It encrypts the connection between the "
        "libvirt daemons only. The guest's memory is sent separately and unencrypted, "
        "unless migration_tls is set.",
        reloadable=True,
        check=transport,
    ),
    Parameter(
        "migrateuri",
        STRING,
        "URI for the guest's memory",
        "URI to which the guest's memory is sent, for example tcp://%n-mig. %n is "
        "replaced by the target node's name, including migration_network_suffix. "
        "Default: the target offers an address and a free port.",
        reloadable=True,
        check=memory_uri,
    ),
    Parameter(
        "remoteuri",
        STRING,
        "URI of the target's libvirt",
        "URI by which the source connects to the target's libvirt, with %n for the "
        "target node's name, for example qemu+ssh://admin@%n/system. It replaces the "
        "URI made from hypervisor, migration_transport and migration_network_suffix.",
        reloadable=True,
        check=remote_uri,
    ),
    Parameter(
        "migration_network_suffix",
        STRING,
        "Suffix of the target's name in the migration network",
        "Text appended to the first label of the target's node name, so that "
        "libvirt's connection and the guest's memory use another network: with -mig, "
        "node2.example becomes node2-mig.example.",
        reloadable=True,
        check=one_word,
    ),
    Parameter(
        "migration_downtime",
        INTEGER,
        "Maximum downtime of a live migration, in ms",
        "Maximum time in milliseconds for which the guest may be paused at the end of "
        "a live migration. 0: the hypervisor's default (QEMU: 300).",
        default="0",
        minimum=0,
        maximum=2_000_000,
        reloadable=True,
    ),
    Parameter(
        "migration_speed",
        INTEGER,
        "Maximum bandwidth of a migration, in MiB/s",
        "Maximum bandwidth of a live migration in MiB/s. 0: the hypervisor's default.",
        default="0",
        minimum=0,
        maximum=8_796_093_022_207,
        reloadable=True,
    ),
    Parameter(
        "migration_user",
        STRING,
        "User in the URI of the target's libvirt",
        "User name for the connection to the target's libvirt, as in "
        "qemu+ssh://admin@node2/system. Not used with remoteuri.",
        check=user_name,
        reloadable=True,
    ),
    Parameter(
        "migrateport",
        INTEGER,
        "Port for the guest's memory",
        "TCP port on the target to which the guest's memory is sent, if migrateuri "
        "does not name one. 0: the target chooses a free port, so that parallel "
        "migrations do not conflict.",
        default="0",
        minimum=0,
        maximum=65535,
        reloadable=True,
    ),
    Parameter(
        "migrate_options",
        STRING,
        "Options of virsh migrate",
        "Options of virsh migrate, separated by spaces, such as --p2p or "
        "--bandwidth=100, for a resource that was a VirtualDomain. A migration_* "
        "parameter takes precedence over the matching option. --persistent and "
        "--undefinesource have no effect. start and validate-all refuse an unknown "
        "option; a migration ignores it. Use the migration_* parameters for new "
        "resources.",
        check=migrate_options,
        reloadable=True,
    ),
    Parameter(
        "migration_downtime_max",
        INTEGER,
        "Maximum downtime if a migration does not converge, in ms",
        "While a guest changes its memory faster than it can be sent, the permitted "
        "downtime is raised step by step from migration_downtime to this number of "
        "milliseconds. 0: it is not raised.",
        default="2000",
        minimum=0,
        maximum=2000000,
        reloadable=True,
    ),
    Parameter(
        "migration_auto_converge",
        BOOLEAN,
        "Slow the guest down if its migration does not converge",
        "QEMU throttles the processors of a guest that changes its memory faster than "
        "it can be sent, until the migration can complete. Without it the migration "
        "may have to be aborted.",
        default="true",
        reloadable=True,
    ),
    Parameter(
        "migration_compression",
        SELECT,
        "Compression of the guest's memory during migration",
        "Compression method for the guest's memory during migration: none, xbzrle "
        "(sends only the changed part of a page) or mt (several threads; not with "
        "migration_parallel).",
        choices=("none", "xbzrle", "mt"),
        default="none",
        reloadable=True,
    ),
    Parameter(
        "migration_parallel",
        INTEGER,
        "Number of parallel connections of a migration",
        "Number of connections over which the guest's memory is sent in parallel. 0: "
        "a single connection.",
        default="0",
        minimum=0,
        maximum=255,
        reloadable=True,
    ),
    Parameter(
        "migration_auto_parallel",
        BOOLEAN,
        "Use parallel connections on a fast link",
        "Unless migration_parallel is given, a link of more than 10 Gbit/s gets one "
        "connection for each 10 Gbit/s, and at most 8. Not with TLS, compression, "
        "post-copy or a tunnel, nor between different releases of QEMU.",
        default="true",
        reloadable=True,
    ),
    Parameter(
        "migration_postcopy",
        BOOLEAN,
        "Use post-copy if a migration does not converge",
        "A migration that would otherwise be aborted is switched to post-copy: the "
        "guest continues on the target and fetches its memory from the source. If the "
        "network or the source fails during that time, the guest is lost.",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "migration_mode",
        SELECT,
        "Which process controls a migration",
        "direct: the agent controls both libvirt daemons. p2p: the source's daemon "
        "controls the target's. tunnelled: like p2p, and the memory is sent through "
        "libvirt's own connection; migrateuri, migrateport, migration_parallel and "
        "migration_postcopy have no effect, and migration_tls is refused. If the "
        "agent dies, libvirt aborts a direct migration; the others continue, and the "
        "next migrate_to joins them.",
        choices=("direct", "p2p", "tunnelled"),
        default="direct",
        reloadable=True,
    ),
    Parameter(
        "migration_tls",
        BOOLEAN,
        "Encrypt the guest's memory during migration",
        "Sends the guest's memory over TLS. libvirt must be configured for it on all "
        "nodes (/etc/pki/qemu or migrate_tls_x509_cert_dir).",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "migration_copy_storage",
        SELECT,
        "Copy disks that are not shared",
        "none: every writable disk must be on shared storage. all: image files on a "
        "local file system of the source are copied completely. inc: only their top "
        "layer is copied; the base image must exist on the target. Images of the "
        "right size must exist on the target. If it is unclear whether a disk is "
        "shared (a block device), name the disks to copy with --migrate-disks in "
        "migrate_options.",
        choices=("none", "all", "inc"),
        default="none",
        reloadable=True,
    ),
    Parameter(
        "cold_migration",
        BOOLEAN,
        "Migrate by stop and start if live migration is not possible",
        "For hypervisors without live migration, such as lxc: migrate_to shuts the "
        "guest down, with proof, and migrate_from starts it. Without it migrate_to "
        "fails, and Pacemaker stops and starts the guest, as it does without "
        "allow-migrate.",
        default="false",
        reloadable=True,
    ),
)
