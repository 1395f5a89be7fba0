"""The options of a migration: from migration_* parameters and ``migrate_options``.

Called by ``migrate_to`` and by validation. A migration_* parameter takes precedence
over the same option in ``migrate_options``. An invalid value is logged and ignored, and
never fails the migration: a failed migrate_to stops the guest, and its start would then
fail on every node because of the same typo (decision 0012). The same applies to
``optional`` features that libvirt or QEMU does not accept.
"""

from __future__ import annotations

from collections.abc import Sequence

from vmha.agents.hypervisor.migration import DIRECT, P2P, TUNNELLED, Transfer
from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.errors import BadParameter
from vmha.agents.vm.declared.combinations import NO_TLS_IN_A_TUNNEL
from vmha.agents.vm.migration import optional, virsh_options
from vmha.agents.vm.migration.convergence import Convergence, Step
from vmha.agents.vm.migration.virsh_options import VirshOptions

# Options that are passed to libvirt as flags and parameters.
_PASSED_FLAGS = (
    "copy-storage-synchronous-writes",
    "unsafe",
    "abort-on-error",
    "change-protection",
    "rdma-pin-all",
    "zerocopy",
)
_PASSED_NUMBERS = (
    "postcopy-bandwidth",
    "auto-converge-initial",
    "auto-converge-increment",
    "comp-mt-level",
    "comp-mt-threads",
    "comp-mt-dthreads",
    "comp-xbzrle-cache",
    "disks-port",
)
_PASSED_TEXTS = ("graphicsuri", "listen-address", "disks-uri", "tls-destination")
_OWN_PATH = ("migrateuri", "migrateport")


def unencrypted(transfer: Transfer) -> str:
    """Return why the memory would not be encrypted as requested, "" if it would."""
    if transfer.mode != TUNNELLED or "tls" not in transfer.flags:
        return ""
    return NO_TLS_IN_A_TUNNEL


class MigrationOptions:
    """The options of one migration; an invalid value is logged and ignored."""

    def __init__(self, operation: Operation) -> None:
        self._operation = operation
        self._values = operation.values
        self._logged = set[str]()
        self._dropped = set[str]()
        self.virsh = self._read_options()

    def transfer(self, hosts: Sequence[Releases] = ()) -> Transfer:
        """Return the options of the job between these hosts, except URI and disks."""
        virsh = self.virsh
        transfer = Transfer(self._mode())
        transfer.bandwidth_mib_s = self._number("migration_speed", "bandwidth")
        transfer.compression = self._compression()
        transfer.parallel = self._parallel()
        transfer.copy = self._copy()
        transfer.disks = virsh.text("migrate-disks").replace(",", " ").split()
        flags = {
            "auto-converge": self._flag("migration_auto_converge", "auto-converge"),
            "postcopy": self._flag("migration_postcopy", *virsh_options.POSTCOPY),
            "tls": self.tls,
        }
        transfer.flags = [name for name, wanted in flags.items() if wanted]
        transfer.flags += [name for name in _PASSED_FLAGS if virsh.flag(name)]
        for name in _PASSED_NUMBERS:
            if virsh.flag(name):
                transfer.parameters[name] = virsh.number(name)
        for name in _PASSED_TEXTS:
            if virsh.flag(name):
                transfer.parameters[name] = virsh.text(name)
        self._reconcile(transfer, hosts)
        return transfer

    def drop_refused(self, transfer: Transfer, failure: str) -> bool:
        """Go on without the feature that a failure names; False if it names none.

        Parallel connections that nobody has asked for go after any failure.
        """
        feature = optional.named(transfer, failure)
        if transfer.parallel and self.chooses_streams:
            feature = optional.PARALLEL
        if feature:
            self._dropped.add(feature)
        return bool(feature)

    def drop_optional(self, has_sent: bool) -> None:
        """Go on without optional features.

        Auto-converge stays if a job has sent memory: it was accepted then, and a busy
        guest needs it.
        """
        for feature in optional.FEATURES:
            if not (has_sent and feature == optional.AUTO_CONVERGE):
                self._dropped.add(feature)

    def explained(self, failure: str) -> str:
        """Add what to check if TLS failed: QEMU does not report on which node."""
        words = ("tls", "credentials", "certificate")
        text = failure.lower()
        if not self.tls or not any(word in text for word in words):
            return failure
        return (
            "migration_tls needs certificates of one authority on both nodes, on "
            f"{self._operation.migrate_target} for the name it is reached by: {failure}"
        )

    def convergence(self) -> Convergence:
        """Return the rules for the job's convergence."""
        virsh = self.virsh
        postcopy = virsh.flag("timeout-postcopy")
        return Convergence(
            self._number("migration_downtime"),
            self._number("migration_downtime_max"),
            postcopy=self.postcopy,
            timeout_s=virsh.number("timeout"),
            on_timeout=Step.POSTCOPY if postcopy else Step.SUSPEND,
            after_first_pass=virsh.flag("postcopy-after-precopy"),
        )

    @property
    def postcopy(self) -> bool:
        """Return whether the job may be switched to post-copy."""
        wanted = self._flag("migration_postcopy", *virsh_options.POSTCOPY)
        is_possible = optional.POSTCOPY not in self._dropped
        return wanted and is_possible and self._mode() != TUNNELLED

    @property
    def chooses_streams(self) -> bool:
        """Return whether the number of connections is left to the agent."""
        if self._values.given("migration_parallel") or self._parallel():
            return False
        has_failed = optional.PARALLEL in self._dropped
        return not has_failed and self._flag("migration_auto_parallel")

    @property
    def needs_releases(self) -> bool:
        """Return whether an option depends on the hosts' versions."""
        return bool(self._compression() or self._parallel())

    @property
    def tls(self) -> bool:
        """Return whether the guest's memory must be encrypted."""
        return self._flag("migration_tls", "tls")

    @property
    def downtime_ms(self) -> int:
        """Return the initial maximum downtime; 0 is the hypervisor's default."""
        return self._number("migration_downtime")

    @property
    def unsafe(self) -> bool:
        """Return whether the disks are not checked (virsh's --unsafe)."""
        return self.virsh.flag("unsafe")

    def _read_options(self) -> VirshOptions:
        try:
            text = self._values.text("migrate_options")
        except BadParameter as problem:
            self._operation.log.error(f"{problem}; the migration continues without it")
            text = problem.value
        options = virsh_options.parse(text)
        left_out = options.left_out()
        if left_out:
            self._operation.log.info(f"no effect here: {', '.join(left_out)}")
        return options

    def _mode(self) -> str:
        virsh = self.virsh
        mode = self._choice("migration_mode")
        if self._values.given("migration_mode") and mode:
            return mode
        if virsh.flag("tunnelled"):
            return TUNNELLED
        return P2P if virsh.flag("p2p") else DIRECT

    def _compression(self) -> list[str]:
        methods = self.virsh.text("comp-methods").replace(",", " ").split()
        if self._values.given("migration_compression"):
            method = self._choice("migration_compression")
            return [] if method in ("", "none") else [method]
        return methods or (["xbzrle"] if self.virsh.flag("compressed") else [])

    def _parallel(self) -> int:
        number = self._number("migration_parallel", "parallel-connections")
        given = self._values.given("migration_parallel")
        if number:
            return number
        return 2 if self.virsh.flag("parallel") and not given else 0

    def _copy(self) -> str:
        if self._values.given("migration_copy_storage"):
            method = self._choice("migration_copy_storage")
            return "" if method == "none" else method
        if self.virsh.flag("copy-storage-inc"):
            return "inc"
        return "all" if self.virsh.flag("copy-storage-all") else ""

    def _reconcile(self, transfer: Transfer, hosts: Sequence[Releases]) -> None:
        """Leave out what has failed before or would be refused, and log it."""
        for feature in optional.used(transfer):
            if feature in self._dropped:
                optional.leave_out(transfer, feature)
                self._log_once(f"the migration failed; trying it without {feature}")
        for sentence in optional.reconcile(transfer, hosts):
            self._log_once(sentence)
        given = [name for name in _OWN_PATH if self._values.given(name)]
        if transfer.mode == TUNNELLED and (given or self.virsh.flag("migrateuri")):
            self._log_once("a tunnelled migration has no separate URI for the memory")

    def _number(self, name: str, option: str = "") -> int:
        if option and self.virsh.flag(option) and not self._values.given(name):
            return self.virsh.number(option)
        try:
            return self._values.number(name)
        except BadParameter as problem:
            self._ignore(problem)
            return 0

    def _flag(self, name: str, *options: str) -> bool:
        wanted = any(self.virsh.flag(option) for option in options)
        if wanted and not self._values.given(name):
            return True
        try:
            return self._values.flag(name)
        except BadParameter as problem:
            self._ignore(problem)
            return False

    def _choice(self, name: str) -> str:
        try:
            return self._values.text(name)
        except BadParameter as problem:
            self._ignore(problem)
            return ""

    def _ignore(self, problem: BadParameter) -> None:
        self._log_once(f"{problem}; the migration continues without it")

    def _log_once(self, sentence: str) -> None:
        """Log a sentence only once, because the options are read several times."""
        if sentence not in self._logged:
            self._logged.add(sentence)
            self._operation.log.error(sentence)
