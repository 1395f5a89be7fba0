"""Reads what the administrator gives cloud-init, and refuses what it would ignore.

Each file is read once: it may be a pipe. No message quotes a file, which may hold a
password. Sources: cloud-init's handlers/__init__.py, user_data.py and
distros/ug_util.py.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import yaml

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.files import STDIN, read_input
from vmha.heartbeat.guests.create.machine import Machine
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images, seed
from vmha.heartbeat.text import ssh_keys

CONFIG = "#cloud-config"
# The other first lines that cloud-init knows; #ps1 is that of cloudbase-init.
_OTHER_KINDS = (
    "#cloud-config-archive",
    "#cloud-config-jsonp",
    "#cloud-boothook",
    "#include",
    "#part-handler",
    "#!",
    "#ps1",
)
_TEMPLATE = "## template: jinja"
_PASTED = "the pasted key"
_MIME_WITHIN = 4096
# PyYAML lets the errors of its conversions through, as for "!!bool maybe".
_NOT_YAML = (
    yaml.YAMLError,
    ValueError,
    LookupError,
    AttributeError,
    OverflowError,
    RecursionError,
    TypeError,
)
AGENT = "qemu-guest-agent"
# Debian's and Ubuntu's cloud images have no agent.
_VENDOR_DATA = {
    "packages": [AGENT],
    "runcmd": [f"systemctl start --no-block {AGENT} || :"],
}


class CloudInit(NamedTuple):
    """``keys`` are lines of authorized_keys; ``remarks`` are for the plan."""

    keys: tuple[str, ...]
    user_data: str
    network: seed.Network | None
    remarks: tuple[str, ...]

    def files(self, machine: Machine) -> dict[str, str]:
        """Return the texts of the seed by their names."""
        meta = {
            "instance-id": machine.uuid,
            "local-hostname": seed.host_name(machine.name),
            "public-keys": list(self.keys),
        }
        files = {
            # Not JSON: YAML does not join the halves in which that writes an emoji.
            "meta-data": yaml.safe_dump(meta, default_style='"', width=sys.maxsize),
            "user-data": self.user_data or f"{CONFIG}\n{{}}\n",
            "vendor-data": f"{CONFIG}\n{json.dumps(_VENDOR_DATA)}\n",
        }
        if machine.cards:
            network = self.network or seed.Network(seed.DHCP)
            files["network-config"] = seed.network_config(machine.cards[0].mac, network)
        return files


def read(
    key_files: Sequence[str],
    user_data_file: str,
    network: seed.Network | None,
    key_texts: Sequence[str] = (),
) -> CloudInit | None:
    """Return None if nothing is given; raises CannotDo or AgentError."""
    if not (key_files or key_texts or user_data_file or network):
        return None
    texts = [(_text(path, "--ssh-key"), path) for path in key_files]
    texts += [(text, _PASTED) for text in key_texts]
    keys = tuple(key for text, path in texts for key in _keys(text, path))
    user_data = ""
    config: Mapping[object, object] | None = {}
    remarks: list[str] = []
    if user_data_file:
        user_data = _text(user_data_file, "--user-data")
        config = None
        if _is_config(user_data, user_data_file):
            config = _config(user_data, user_data_file)
            remarks += _repeated(user_data, user_data_file)
    if keys and config and not _makes_default_user(config):
        remarks.append(
            f"users in {user_data_file} lacks the entry default, so the image's user "
            "is not made, and --ssh-key does not open its account"
        )
    remarks.append(_of_agent(config))
    if network:
        remarks += network.remarks()
    return CloudInit(keys, user_data, network, tuple(remarks))


def _of_agent(config: Mapping[object, object] | None) -> str:
    """A key of the user data replaces that of ours; ``config`` is None if unknown."""
    asked = f"cloud-init is asked to install {AGENT}"
    if config is None:
        return f"{asked}, unless your user data set packages"
    if "packages" in config and AGENT not in str(config["packages"]):
        return f"{AGENT} is not installed: add it to your packages"
    if "runcmd" in config and AGENT not in str(config["runcmd"]):
        return f"{asked}, but your runcmd replaces its first start: start it there"
    return asked


def _text(path: str, option: str) -> str:
    source = path if path in STDIN else os.path.abspath(path)
    text = read_input(source, Deadline(images.ANSWERS_S)).text
    if not text.strip():
        raise CannotDo(f"{path} is empty", option)
    return text


def _keys(content: str, path: str) -> list[str]:
    keys = []
    lines = ssh_keys.as_lines(content).split("\n")
    for number, line in enumerate(map(str.strip, lines), 1):
        if not line or line.startswith("#"):
            continue
        if not (key := ssh_keys.in_line(line)):
            raise _no_key(f"{path}, line {number},")
        if not ssh_keys.is_whole(*key):
            text = f"{path}, line {number}: the key is cut off or damaged"
            raise CannotDo(f"{text}; copy it again, as one line", "--ssh-key")
        keys.append(line)
    if not keys:
        raise _no_key(path)
    return keys


def _no_key(path: str) -> CannotDo:
    text = f"{path} is not a public SSH key: use a file such as id_ed25519.pub"
    return CannotDo(text, "--ssh-key")


def _is_config(user_data: str, path: str) -> bool:
    """Return whether it is a #cloud-config; raises CannotDo if it is of no kind."""
    start = user_data.lstrip().lower()
    if start.startswith(_TEMPLATE):
        rest = start.partition("\n")[2].lstrip()
        if rest.startswith((CONFIG, *_OTHER_KINDS, "{")):  # a tag may write the line
            return False
        text = f"cloud-init would ignore {path}: its second line must be {CONFIG}"
        raise CannotDo(f"{text}, or begin a script with #!", "--user-data")
    if start.startswith(_OTHER_KINDS):
        return False
    if start.startswith(CONFIG):
        return True
    if "mime-version:" in user_data[:_MIME_WITHIN].lower():
        return False
    header = _TEMPLATE if "jinja" in start.partition("\n")[0] else CONFIG
    text = f"cloud-init would ignore {path}: its first line must be exactly {header}"
    raise CannotDo(f"{text}, or begin a script with #!", "--user-data")


def _config(user_data: str, path: str) -> Mapping[object, object]:
    ignored = f"cloud-init would ignore {path}"
    try:
        config = yaml.safe_load(user_data)
    except _NOT_YAML as error:
        mark = getattr(error, "problem_mark", None)
        where = f"line {mark.line + 1}" if mark else "it"
        text = f"{ignored}: {where} is not valid YAML; check indents, tabs and quotes"
        raise CannotDo(text, "--user-data") from None
    if config is None:
        return {}
    if not isinstance(config, dict):
        raise CannotDo(f"{ignored}: it has no lines KEY: VALUE", "--user-data")
    return config


def _repeated(user_data: str, path: str) -> Iterator[str]:
    root = yaml.compose(user_data, yaml.SafeLoader)
    if not isinstance(root, yaml.MappingNode):
        return
    seen: dict[str, int] = {}
    for key, _ in root.value:
        line = key.start_mark.line + 1
        if key.value in seen and key.value != "<<":
            yield (
                f"{path}, line {line} repeats the key of line {seen[key.value]}, and "
                "cloud-init ignores the earlier one"
            )
        seen[key.value] = line


def _makes_default_user(config: Mapping[object, object]) -> bool:
    if "users" not in config or config.get("user"):
        return True
    users = config["users"]
    if isinstance(users, dict):
        return bool(users.get("default"))
    entries = users if isinstance(users, list) else [users]
    return any(map(_is_default_user, entries))


def _is_default_user(entry: object) -> bool:
    if isinstance(entry, dict):
        return bool(entry.get("name", "default") == "default")
    if isinstance(entry, list):
        return "default" in entry
    return "default" in map(str.strip, str(entry).split(","))
