"""The publisher's OpenPGP key. Its secret part never leaves GnuPG.

The fields of gpg's listings are described in GnuPG's file doc/DETAILS.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from checkout import BuildError

from release.tools import run

GPG = ("gpg", "--batch", "--yes")
DIGEST = "sha256"
RSA = "1"
MINIMUM_BITS = 2048
EXPIRED_OR_REVOKED = ("e", "r")


class Key:
    """A secret key whose signatures all supported systems accept.

    ``name`` is a fingerprint, an address, or whatever else gpg takes for one key.
    """

    def __init__(self, name: str) -> None:
        try:
            listing = run(*GPG, "--with-colons", "--list-secret-keys", "--", name)
        except BuildError as error:
            raise BuildError(
                f'gpg has no secret key "{name}": see gpg --list-secret-keys'
            ) from error
        rows = [line.split(":") for line in listing.splitlines()]
        if [row[0] for row in rows].count("sec") != 1:
            raise BuildError(f'"{name}" does not name one key: give its fingerprint')
        self.fingerprint = next(row[9] for row in rows if row[0] == "fpr")
        export = ("--armor", "--export-options", "export-minimal", "--export")
        self.public = run(*GPG, *export, self.fingerprint)
        self._check_algorithms(rows)
        self._try_out()

    def sign(self, file: Path, signature: Path, inline: bool = False) -> None:
        """Write a file's signature; with ``inline`` it includes the text."""
        mode = "--clearsign" if inline else "--detach-sign"
        signer = ("--local-user", self.fingerprint, "--digest-algo", DIGEST)
        run(*GPG, *signer, "--armor", "--output", signature, mode, file)

    def has_signed(self, file: Path, signature: Path) -> bool:
        """Return whether this key, or a subkey of it, has signed the file as it is."""
        try:
            status = run(*GPG, "--status-fd", "1", "--verify", signature, file)
        except BuildError:
            return False
        return any(
            line.startswith("[GNUPG:] VALIDSIG ") and line.endswith(self.fingerprint)
            for line in status.splitlines()
        )

    def _check_algorithms(self, rows: list[list[str]]) -> None:
        for row in rows:
            kind, validity, bits, algorithm = row[:4]
            is_valid = validity not in EXPIRED_OR_REVOKED
            if kind == "sec" and not is_valid:
                raise BuildError(f"the key {self.fingerprint} is expired or revoked")
            signs = kind == "sec" or (kind == "ssb" and is_valid and "s" in row[11])
            if signs and (algorithm != RSA or int(bits) < MINIMUM_BITS):
                raise BuildError(
                    f"not every system accepts the key {self.fingerprint}: "
                    f"use RSA with at least {MINIMUM_BITS} bits"
                )

    def _try_out(self) -> None:
        """Sign once, so that gpg asks for a passphrase before the build."""
        with tempfile.TemporaryDirectory() as folder:
            exported = Path(folder, "key.asc")
            exported.write_text(self.public, encoding="utf-8")
            if "digest algo 2," in run(*GPG, "--list-packets", exported):
                raise BuildError(
                    f"the key {self.fingerprint} is certified with SHA-1, which "
                    "RHEL 9 and Debian 13 refuse: use a newer key"
                )
            try:
                self.sign(exported, Path(folder, "signature"))
            except BuildError as error:
                reason = str(error).splitlines()[-1]
                raise BuildError(
                    f"the key {self.fingerprint} cannot sign ({reason}): "
                    "if it has a passphrase, run this at a terminal"
                ) from error
