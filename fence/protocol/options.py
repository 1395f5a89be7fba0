"""Parses the parameters: name=value lines on standard input, or a command line.

Parsing, help and metadata use the same declarations. Standard input is not read if
there is any argument. Sources: the Fence Agent API, and fence_ipmilan (quotes around a
value are removed, dash and underscore are equal, unknown names are ignored).
"""

from __future__ import annotations

from vmha.agents.protocol import parameters
from vmha.agents.protocol.errors import AgentError, BadParameter, MissingParameter
from vmha.agents.protocol.parameters import BOOLEAN

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.protocol.parameters import Parameter, Values


NODE = "nodename"  # Fence Agent API: the node to fence, by its name in the cluster
ACTIONS = ("on", "off", "reboot", "status", "monitor", "diag", "list", "metadata")


class BadUsage(AgentError):
    """The command line is invalid."""


class BadSecret(BadParameter):
    """A parameter is invalid, and its value must not be shown."""

    def __init__(self, name: str, accepted: str) -> None:
        super().__init__(name, "", accepted)
        self.args = (f"parameter {name} is not accepted: {accepted}",)


class Options:
    """The input of one call: values, unknown names, and the node to fence.

    ``node`` is the name that the fencer passes with each action on a node. It is "" for
    the device's own monitor, and if a person calls the agent.
    """

    __slots__ = ("node", "unknown", "values")

    def __init__(self, values: Values, unknown: Sequence[str], node: str = "") -> None:
        self.values = values
        self.unknown = tuple(unknown)
        self.node = node

    @property
    def action(self) -> str:
        """Return the action in the spelling of the metadata."""
        action = self.values.text("action").lower()
        return "metadata" if action == "meta-data" else action


def from_stdin(declared: Sequence[Parameter], text: str) -> Options:
    """Read ``name=value`` lines; if a name is repeated, the last one counts."""
    given: dict[str, str] = {}
    for raw in text.split("\n"):
        line = raw.strip()
        if not line or line.startswith("#"):
            continue
        name, _, value = line.partition("=")
        given[name.strip().replace("-", "_")] = _without_quotes(value)
    known = {name for p in declared for name in (p.name, *p.aliases)}
    unknown = sorted(set(given) - known - {NODE})
    return Options(parameters.read(declared, given), unknown, given.get(NODE, ""))


def from_arguments(declared: Sequence[Parameter], argv: Sequence[str]) -> Options:
    """Read a command line; raises BadUsage for an unknown option."""
    import getopt  # 6 ms; the fencer uses stdin and does not need it

    spellings = {}
    shorts = ""
    longs = []
    for parameter in declared:
        for word in parameter.option.replace(",", " ").split():
            flag, equals, _ = word.partition("=")
            spellings[flag] = parameter
            if flag.startswith("--"):
                longs.append(flag[2:] + ("=" if equals else ""))
        short = parameter.option.partition(",")[0]
        if len(short) == 2:
            shorts += short[1] + (":" if "=" in parameter.option else "")
    try:
        pairs, rest = getopt.gnu_getopt(list(argv), shorts, longs)
    except getopt.GetoptError as error:
        raise BadUsage(f"{error.msg}; see --help") from error
    if rest:
        # Show the word only if it is an action: it may be part of a secret.
        word = repr(rest[0]) if rest[0].lower() in ACTIONS else "one of the words"
        raise BadUsage(f"{word} is not an option; see --help (did you mean -o?)")
    given: dict[str, str] = {}
    for flag, value in pairs:
        parameter = spellings[flag]
        given[parameter.name] = "1" if parameter.kind == BOOLEAN else value
    return Options(parameters.read(declared, given), ())


def device_address(values: Values) -> str:
    """Return the name or address of the one device; raises BadParameter without one."""
    if not values.flag("port_as_ip"):
        host = values.text("ip")
        if not host:
            raise MissingParameter("ip", "give the name or address of the BMC")
        return host
    host = values.text("plug") or values.text("ip")
    if not host:
        raise MissingParameter("plug", "with port_as_ip it is the BMC's address")
    if values.text("plug_separator") in host:
        raise BadParameter("plug", host, "give one BMC only, because it has one node")
    return host


def usage(name: str, declared: Sequence[Parameter]) -> str:
    """Return the help text."""
    lines = [f"Usage: {name} [options], or name=value lines on standard input"]
    for parameter in declared:
        text = parameter.shortdesc
        if parameter.deprecated:
            text = f"not used: {parameter.deprecated}"
        if parameter.default:
            text += f" (default: {parameter.default})"
        lines.append(f"  {parameter.option:<32} {text}")
    return "\n".join(lines) + "\n"


def _without_quotes(value: str) -> str:
    quoted = len(value) >= 2 and value[0] == value[-1] == '"'
    return value[1:-1] if quoted else value
