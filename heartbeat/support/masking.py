"""Takes secrets out of text and XML. Pure.

A value that is known to be secret is masked wherever it stands. A log also has former
secrets, which nothing knows any more. So a line is cut where it names one.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator
from urllib.parse import quote, unquote
from xml.sax.saxutils import escape

from lxml import etree

from vmha.heartbeat.apply.withheld import PLACEHOLDER
from vmha.heartbeat.clusterfile import secrets
from vmha.heartbeat.clusterfile.comments import WITHHELD

SHORTEST = 4  # a shorter value is masked only beside its name
UNMISTAKABLE = 8  # a shorter one is masked only as a whole word
NAMES_A_FILE = re.compile(r"(password|login|webhook|offsite)[_-]file$")

_HINT = re.compile(r"pass|pw|secret|communi|token|key|kg|authoriz|cookie|credent|trap")
_NAMED = re.compile(
    r"""(?<![\w-])(?:name=\\?["']([\w-]+)\\?["']"""  # an nvpair
    r"""|([\w-]+)\\?["']?\]?\s*[:=]|(--[\w-]+|shared-secret)\s)\s*"""
)
_SHORT_NAME = re.compile(r"(.*[_-])?(pw|pwd|pass)|.*passw(or)?d", re.IGNORECASE)
_TIMEOUT = re.compile(r"token\w*\W+\d{1,6}\b")  # Corosync's
_BEFORE_SECRET = re.compile(
    r"/cib/configuration/.*?@value="  # Pacemaker logs a change without the name
    r"|<recipient |@description=| description="
    r"""|"qom-type":"secret"|-object '?secret,|-fw_cfg |-smbios '?type=11|-append """
    r"|Invoked: \S+ |ipmitool .*?-[Pyk]|MONITOR \S+@\S+ \d+ "
    r"|^\s*key\s*:"  # in corosync.conf
    r"|user(?:name)?=[^\s,%]+%"  # an option of mount.cifs
)
_URL = re.compile(r"""://(?:([^/\s"<>]*)@)?([^/?\s"'<>]*)([^\s"'<>]*)""")
_KEY = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|\Z)"
    r"|AQ[A-Za-z0-9+/]{36}==",  # Ceph's
    re.DOTALL,
)
# Pacemaker's MD5 of all parameters of a resource would let a password be guessed.
_DIGEST = re.compile(r"\b[0-9a-f]{32}\b")
_DIGESTS = ("op-digest", "op-restart-digest")
# What a definition passes to its guest, or says about it.
_FREE_TEXT = (
    *("description", "entry", "initenv", "initarg", "cmdline", "cookie"),
    *("arg", "env", "recipient"),
)


class Masker:
    """Learns secret values, and masks them. ``files`` are said to hold further ones."""

    def __init__(self) -> None:
        self.files: dict[str, str] = {}
        self._forms: set[str] = set()
        self._longest_first: list[str] = []

    def learn(self, value: str) -> None:
        """Note a secret, also as XML, JSON, a URL or Base64 would write it."""
        value = value.strip()
        if len(value) < SHORTEST or value in self._forms or value == PLACEHOLDER:
            return
        raw = value.encode(errors="replace")
        self._forms |= {
            value,
            escape(value),
            escape(value, {'"': "&quot;"}),
            escape(value, {'"': "&quot;", "'": "&apos;"}),
            json.dumps(value)[1:-1],
            quote(raw, safe=""),
            base64.b64encode(raw).decode(),
        }
        self._longest_first = sorted(self._forms, key=len, reverse=True)
        if url := _URL.search(value):
            self.learn(unquote((url[1] or "").partition(":")[2]))
            for token in re.findall(r"[\w-]{16,}", url[3]):
                self.learn(token)

    def learn_xml(self, root: etree._Element) -> None:
        """Note the secrets of a CIB or a definition, and the files that it names."""
        for element, key in _secret_attributes(root):
            self.learn(element.get(key, ""))
        for pair in root.iter("nvpair"):
            if kind := NAMES_A_FILE.search(pair.get("name", "")):
                self.files[pair.get("value", "")] = kind[1]

    def text(self, text: str) -> str:
        """Return a text without secrets."""
        text = _KEY.sub(WITHHELD, text)
        # Names first: the known value "password" would hide the name of an unknown one.
        text = "\n".join(map(_cut, text.split("\n")))
        for form in self._longest_first:
            if len(form) >= UNMISTAKABLE:
                text = text.replace(form, WITHHELD)
            elif form in text:
                word = rf"(?<![A-Za-z0-9]){re.escape(form)}(?![A-Za-z0-9])"
                text = re.sub(word, WITHHELD, text)
        return _URL.sub(_only_host, text)

    def xml(self, root: etree._Element) -> str:
        """Mask a document in place, and return it; Pacemaker's tools still read it."""
        etree.strip_tags(root, etree.Comment, etree.PI)
        changed = []
        for element, key in list(_secret_attributes(root)):
            element.set(key, WITHHELD)
            changed.append(element)
        changed += [element for element in root.iter("*") if self._mask(element)]
        owners = {p.get("id") for e in changed for p in e.iterancestors("primitive")}
        plain = {p.get("id") for p in root.iter("primitive") if not p.get("template")}
        for history in root.iter("lrm_resource"):
            resource = history.get("id", "").partition(":")[0]
            if resource in owners or resource not in plain:
                etree.strip_attributes(history, *_DIGESTS)
        return etree.tostring(root, encoding="unicode") + "\n"

    def _mask(self, element: etree._Element) -> bool:
        """Mask an element's texts; return whether an attribute has changed."""
        is_free = etree.QName(element).localname in _FREE_TEXT
        if element.text and element.text.strip():
            is_hidden = is_free or _is_secret(etree.QName(element).localname)
            element.text = WITHHELD if is_hidden else self.text(element.text)
        if element.tail and element.tail.strip():
            element.tail = self.text(element.tail)
        is_digest = element.get("name", "").startswith("#digests")
        before = element.items()
        for key, value in before:
            if key == "description" or (key == "value" and (is_free or is_digest)):
                element.set(key, WITHHELD)
            else:
                element.set(key, self.text(str(value)))
        return element.items() != before


def _is_secret(name: str) -> bool:
    if name == "trap_options":  # Pacemaker's alert_snmp has its passphrases there
        return True
    return secrets.is_secret(name) or bool(_SHORT_NAME.fullmatch(name))


def _secret_attributes(root: etree._Element) -> Iterator[tuple[etree._Element, str]]:
    for element in root.iter("*"):
        if element.get("passwd"):  # of VNC and SPICE
            yield element, "passwd"
        name = element.get("name", "")
        value = element.get("value", "")
        if value in ("", PLACEHOLDER):
            continue
        # vmha's own attributes have names of guests in theirs, and no secrets.
        is_named = _is_secret(name) and not name.startswith(("vmha-", "fail-", "last-"))
        if is_named or secrets.may_tell(name, value):
            yield element, "value"


def _cut(line: str) -> str:
    """Return a line up to the first place where it announces a secret."""
    lower = line.lower()
    if announced := _BEFORE_SECRET.search(line):
        line = line[: announced.end()] + WITHHELD
    if "digest" in lower or "hash" in lower or "parameters" in lower:
        line = _DIGEST.sub(WITHHELD, line)
    if not _HINT.search(lower):
        return line
    for match in _NAMED.finditer(line):
        name = match[1] or match[2] or match[3]
        rest = line[match.end() :]
        if _TIMEOUT.match(line, match.start()) or not rest:
            continue
        if _is_secret(name) or secrets.may_tell(name, rest):
            value = line.find("value=", 0, match.end()) if match[1] else -1
            return line[: match.end() if value < 0 else value] + WITHHELD
    return line


def _only_host(url: re.Match[str]) -> str:
    """Leave out a login, and the path of a web address: a webhook's is its key."""
    login, host, path = url.groups()
    is_web = url.string.endswith(("http", "https"), 0, url.start())
    if is_web and path.strip("/"):
        path = f"/{WITHHELD}"
    return f"://{WITHHELD}@{host}{path}" if login else f"://{host}{path}"
