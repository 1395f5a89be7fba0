"""Secrets do not belong in a cluster file: many read it, and it is kept in versions.

Called by ``reading``. The value is never shown, whatever else is wrong with it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from vmha.heartbeat.clusterfile.document import (
    ANCHORS,
    Listing,
    Path,
    Section,
    path_text,
)
from vmha.heartbeat.clusterfile.errors import Problem

# Parameters of the fence agents that hold a secret (fence-agents' metadata: password,
# snmp_priv_passwd, community, token, hexadecimal_kg, access_key, ...); a file or a
# program of that name is none, nor is ``key``, which may be the name of one.
_NAMES = re.compile(
    r"(.*[_-])?(passw(or)?d|passphrase|passwd|secret|community|token|api_?key|kg|"
    r"(private|access|secret)_?key|authorization|cookie|credentials?|pin)"
    r"([_-].*)?",
    re.IGNORECASE,
)
_HARMLESS = re.compile(r".*[_-](file|script|path|length|timeout|ms)", re.IGNORECASE)
_URI = re.compile(r"[a-z][a-z0-9+.-]*://[^/@\s]*:[^/@\s]+@", re.IGNORECASE)
_OWN = {"cib_secret"}
_SCRIPT = re.compile(r"(.+)[_-]script", re.IGNORECASE)
_PATH = re.compile(r"/[^\s;|&<>$`\"'\\(){}\[\]*?!#~]+")
# What prints its arguments, or runs them.
_TELLERS = re.compile(
    r"echo|printf|yes|seq|expr|basename|dirname|env|x?args|busybox|toybox|test|\[|"
    r"(ba|da|z|k|mk|tc|c|fi)?sh|python[0-9.]*|perl[0-9.]*|ruby[0-9.]*|node|lua[0-9.]*|"
    r"[gm]?awk|sed|openssl|base64",
    re.IGNORECASE,
)

SENTENCE = (
    "a secret must not be in this file, which others may read: put it into a file "
    "on each node that only root can read, and give its path as password_file "
    "(agents fence_vmha_*), or store it with cibsecret and give cib_secret: true"
)

ALERT_SENTENCE = (
    "a secret must not be in this file, which others may read: put it into a file "
    "on each node that only root can read, and give its path as mail_login_file or "
    "webhook_file"
)

OWN_AGENTS = "fence_vmha_"
"""How the agents begin that have the parameter password_file."""

FILE_SENTENCE = (
    "password_file works only with the agents fence_vmha_*, not with {agent}: give "
    "options: {{password_script: /usr/local/sbin/bmc-password}}, or the parameter "
    "that this agent has for a file, or store the password with cibsecret and give "
    "cib_secret: true"
)

SCRIPT_SENTENCE = (
    "a secret must not be in this file, and a command line may contain one: give "
    "the absolute path of a program that prints it, with no arguments except "
    "absolute paths, such as /usr/local/sbin/bmc-password"
)


def is_secret(name: str) -> bool:
    """Return whether a parameter of this name holds a secret."""
    if name in _OWN or _HARMLESS.fullmatch(name):
        return False
    return _NAMES.fullmatch(name) is not None


def is_reported(path: Path) -> bool:
    """Return whether ``problems`` refuses a key on this path as a secret.

    The name of a node, a guest or a class is no such key, nor is the rule ``pin``.
    """
    keys = {"nodes": path[2:], "guests": path[2:], "alerts": path[1:2]}
    keys["sites"] = path[4:]
    return bool(path) and any(is_secret(str(key)) for key in keys.get(str(path[0]), ()))


def is_login(text: str) -> bool:
    """Return whether a text is a URI with a user's password in it."""
    return _URI.match(text) is not None


def is_url(text: str) -> bool:
    """Return whether a text is a URL: that of a webhook is a secret."""
    return "://" in text


def may_tell(name: str, command: str) -> bool:
    """Return whether a parameter's command could hold the secret that it prints.

    Paths are no secrets; any other argument may be one, and so may be the arguments of
    a shell or echo. Commands of parameters that print no secret are not judged.
    """
    of = _SCRIPT.fullmatch(name)
    if of is None or not _NAMES.fullmatch(of[1]):
        return False
    words = command.split()
    if not words or not all(_PATH.fullmatch(word) for word in words):
        return True
    return _TELLERS.fullmatch(words[0].rpartition("/")[2]) is not None


def problems(root: Section) -> list[Problem]:
    """Return every place of a document that holds a secret."""
    found = [*_below(root.get("nodes"), ("nodes",))]
    found += _below(root.get("guests"), ("guests",))
    for name, site in root.section("sites").sections():
        for host, controller in site.section("controllers").sections():
            found += _below(controller, ("sites", name, "controllers", host))
    for key in root:
        if key.startswith(ANCHORS):
            held = _below(root[key], ("", key))  # its keys are parameters, not names
            found += [problem for problem in held if not problem.path.endswith(".pin")]
    return [*found, *_of_alerts(root.get("alerts"))]


def _of_alerts(alerts: object) -> Iterator[Problem]:
    if isinstance(alerts, Section):
        for key, value in alerts.items():
            if is_secret(key) or (isinstance(value, str) and is_url(value)):
                path = path_text(("alerts", key))
                yield Problem(alerts.lines[key], path, ALERT_SENTENCE)


def _below(value: object, path: Path) -> Iterator[Problem]:
    """Look at the keys of devices, guests and their options.

    The names of nodes and guests themselves are not parameters.
    """
    if isinstance(value, Section):
        for key, item in value.items():
            if len(path) > 1 and is_secret(key):
                yield Problem(value.lines[key], path_text((*path, key)), SENTENCE)
            elif not isinstance(item, (Section, Listing)):
                text = item if isinstance(item, str) else value.written.get(key, "")
                line = value.lines[key]
                place = path_text((*path, key))
                if is_login(text):
                    yield Problem(line, place, SENTENCE)
                elif len(path) > 1 and may_tell(key, text):
                    yield Problem(line, place, SCRIPT_SENTENCE)
            else:
                yield from _below(item, (*path, key))
    elif isinstance(value, Listing):
        for at, item in enumerate(value):
            if isinstance(item, str) and is_login(item):
                yield Problem(value.lines[at], path_text((*path, at)), SENTENCE)
            yield from _below(item, (*path, at))
