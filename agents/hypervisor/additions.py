"""Constants of libvirt that older versions of its Python binding lack.

RHEL 9.0 has libvirt 8.0, Debian 11 has 7.0. The values belong to libvirt's ABI and
never change (libvirt-domain.h). A daemon refuses a flag that it does not know. Used by
``reasons``, ``migration`` and ``health``.
"""

from __future__ import annotations

RUNNING_POSTCOPY_FAILED = 11  # virDomainRunningReason, 8.5.0
MIGRATE_NON_SHARED_SYNCHRONOUS_WRITES = 1 << 18  # virDomainMigrateFlags, 8.0.0
MIGRATE_ZEROCOPY = 1 << 20  # virDomainMigrateFlags, 8.5.0
JOB_OPERATION_SNAPSHOT_DELETE = 10  # virDomainJobOperation, 9.0.0
ERR_AGENT_COMMAND_TIMEOUT = 112  # virErrorNumber (virterror.h), 11.2.0
