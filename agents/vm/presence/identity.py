"""Determines which guest a resource has: by its parameters, else by its record.

Called before every action on a guest. A guest is identified by name *and* UUID: if only
one of them matches, it is another guest. If the parameters and the record name
different guests, or the same one on another hypervisor, this resource is responsible
for both until they are proven gone. It is not responsible for guests of other resources
(``claims``).
"""

from __future__ import annotations

from vmha.agents.hypervisor import uri as uris
from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadParameter,
    MissingParameter,
    NotInstalled,
)
from vmha.agents.protocol.parameters import Values
from vmha.agents.vm.presence.record import Record, RecordStore

FILE_ANSWERS_S = 3.0


class Identity:
    """A guest; ``name`` or ``uuid`` is "" if it is unknown (never both).

    ``uri`` is "" if the parameter hypervisor is invalid and there is no record.
    ``pending``: libvirt was asked to start the guest, and the result is unknown.
    """

    __slots__ = ("driver", "name", "pending", "source", "uri", "uuid")

    def __init__(
        self,
        name: str,
        uuid: str,
        driver: str,
        uri: str,
        source: str,
        pending: bool = False,
    ) -> None:
        self.name = name
        self.uuid = uuid
        self.driver = driver
        self.uri = uri
        self.source = source
        self.pending = pending

    def __str__(self) -> str:
        return f"guest {self.name or self.uuid}"

    def is_same(self, other: Record | Identity) -> bool:
        """Return whether a record or another identity is that of this guest."""
        if self.uuid and other.uuid:
            return self.uuid == other.uuid
        return self.name == other.name


class Known:
    """Everything that is known about a resource's guest.

    ``identities`` begins with the guest that the parameters name. ``problem`` is the
    reason why the parameters do not identify it, else None. ``taken`` are guests of
    other resources, each with that resource's id.
    """

    __slots__ = ("identities", "problem", "taken")

    def __init__(
        self,
        identities: list[Identity],
        problem: AgentError | None,
        taken: list[tuple[Identity, str]] | None = None,
    ) -> None:
        self.identities = identities
        self.problem = problem
        self.taken = taken or []

    @property
    def whose(self) -> str:
        """Return a clause that names the resources of these guests."""
        each = [
            f"{guest} belongs to resource {resource}" for guest, resource in self.taken
        ]
        return "; ".join(each)


def recorded(values: Values, store: RecordStore, instance: str) -> Identity | None:
    """Return the recorded identity if it was made from the same parameters.

    The fast path of the recurring monitor: it reads only the record.
    """
    record = store.read(instance)
    if record is None:
        return None
    try:
        source = source_of(values)
        uri = values.text("hypervisor")
    except AgentError:
        return None
    same = (record.source, record.uri) == (source, uri)
    return from_record(record) if same else None


def from_parameters(values: Values, deadline: Deadline) -> Identity:
    """Return the identity of the guest that the parameters name.

    Raises MissingParameter or BadParameter (6), NotInstalled for an unreadable file
    (5), BadOnThisNode for a broken one (2), Unreachable for a hung mount (1).
    """
    return of_source(source_of(values), uri_if_any(values), deadline)


def of_source(source: str, uri: str, deadline: Deadline) -> Identity:
    """Return the guest of a value of ``config`` or ``domain``.

    A path begins with a slash, which a domain's name cannot contain. Raises as
    ``from_parameters`` does for a file.
    """
    if source.startswith("/"):
        return _from_definition(_read(source, deadline), uri, source)
    return _from_domain_parameter(source, uri)


def read_definition(values: Values, deadline: Deadline) -> str:
    """Return the text of the ``config`` file.

    Raises NotInstalled (5), because the file may exist on another node.
    """
    return _read(values.text("config"), deadline)


def _read(path: str, deadline: Deadline) -> str:
    try:
        return files.read_text(path, deadline.part(FILE_ANSWERS_S))
    except files.Unreadable as error:
        raise NotInstalled(
            f"put the guest's definition into {path} on this node, or correct config: "
            f"the file cannot be read ({error.reason})"
        ) from error


def source_of(values: Values) -> str:
    """Return the value of ``config`` or ``domain``; exactly one must be given."""
    if values.given("config") and values.given("domain"):
        raise BadParameter("domain", values.text("domain"), "config is given as well")
    if not values.given("config") and not values.given("domain"):
        raise MissingParameter(
            "config", "give the path of the guest's XML, or domain for a defined guest"
        )
    return values.text("domain" if values.given("domain") else "config")


def source_if_any(values: Values) -> str:
    """Return the same, "" if the parameters are invalid."""
    try:
        return source_of(values)
    except AgentError:
        return ""


def uri_if_any(values: Values) -> str:
    """Return the value of ``hypervisor``, "" if it is invalid."""
    try:
        return values.text("hypervisor")
    except BadParameter:
        return ""


def _from_domain_parameter(text: str, uri: str) -> Identity:
    from vmha.agents.domainxml.identity import canonical_uuid

    uuid = canonical_uuid(text)
    return Identity("" if uuid else text, uuid, uris.driver(uri), uri, text)


def _from_definition(text: str, uri: str, source: str) -> Identity:
    # lxml takes 22 ms to load; a monitor with a valid record does not need it.
    from vmha.agents.domainxml import document, identity

    parsed = document.parse(text, source)
    name = identity.declared_name(parsed)
    uuid = identity.declared_uuid(parsed)
    declared = {"kvm": "qemu"}.get(parsed.attribute("type"), parsed.attribute("type"))
    return Identity(name, uuid, uris.driver(uri) or declared, uri, source)


def with_record(declared: list[Identity], record: Record) -> list[Identity]:
    """Return the declared and the recorded guest; one identity if they are the same.

    If the definition was renamed while the guest runs, both remain, because the guest
    runs under its old name.
    """
    if declared:
        guest = declared[0]
        renamed = guest.uuid and guest.name and record.name not in ("", guest.name)
        here = guest.uri in ("", record.uri)
        if guest.is_same(record) and here and not renamed:
            return [_merged(guest, record)]
    return [*declared, from_record(record)]


def from_record(record: Record) -> Identity:
    """Return the identity of a recorded guest."""
    return Identity(
        record.name,
        record.uuid,
        record.driver,
        record.uri,
        record.source,
        record.pending,
    )


def _merged(declared: Identity, record: Record) -> Identity:
    """Complete the declared identity from the record of the same guest.

    Except the UUID: if the definition has none, the name identifies the guest, and each
    new start gives it another UUID.
    """
    return Identity(
        declared.name or record.name,
        declared.uuid,
        declared.driver or record.driver,
        declared.uri or record.uri,
        declared.source,
        record.pending,
    )
