"""Reads when certificates expire. Pure. It verifies nothing.

Python's ssl shows the dates only of a certificate that it has verified in a handshake.
Source of the format: RFC 5280, section 4.1.
"""

from __future__ import annotations

import base64
import calendar
import re
import time
from typing import NamedTuple

_PEM = re.compile(r"-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----")
_VERSION, _UTC_TIME, _LONG_LENGTH = 0xA0, 0x17, 0x80


class Validity(NamedTuple):
    """The end of a certificate, and its names in DER."""

    expires_s: int
    subject: bytes
    issuer: bytes


def read(pem: str) -> list[Validity]:
    """Return all certificates in a text; raises ValueError for a damaged one."""
    try:
        return [_validity(base64.b64decode(body)) for body in _PEM.findall(pem)]
    except (ValueError, IndexError) as error:
        raise ValueError("a certificate is damaged") from error


def chain_expires_s(leaf: Validity, authorities: list[Validity]) -> int:
    """Return when a certificate or one of its issuers expires.

    Of a renewed issuer the newest certificate counts. Unrelated ones do not count.
    """
    newest = {authority.subject: authority for authority in sorted(authorities)}
    newest.pop(leaf.subject, None)
    chain = [leaf]
    while chain[-1].issuer in newest:
        chain.append(newest.pop(chain[-1].issuer))
    return min(link.expires_s for link in chain)


def _validity(der: bytes) -> Validity:
    _, certificate = _elements(der)[0]
    _, signed = _elements(certificate)[0]
    fields = [content for tag, content in _elements(signed) if tag != _VERSION]
    _serial, _algorithm, issuer, period, subject = fields[:5]
    tag, not_after = _elements(period)[1]
    if tag == _UTC_TIME:
        not_after = (b"20" if not_after < b"50" else b"19") + not_after
    moment = time.strptime(not_after.decode(), "%Y%m%d%H%M%SZ")
    return Validity(calendar.timegm(moment), subject, issuer)


def _elements(der: bytes) -> list[tuple[int, bytes]]:
    """Return the tag and the content of each element on one level."""
    elements = []
    while der:
        tag, length = der[:2]
        start = 2
        if length >= _LONG_LENGTH:
            start += length - _LONG_LENGTH
            length = int.from_bytes(der[2:start], "big")
        if start + length > len(der):
            raise ValueError("it is cut short")
        elements.append((tag, der[start : start + length]))
        der = der[start + length :]
    return elements
