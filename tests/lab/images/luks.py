"""Makes an image that may be encrypted."""

from lab.commands import run

# qemu-img times its key derivation, and gives up if that fits into one tick of the
# kernel's accounting (QEMU, crypto/pbkdf.c). No option fixes the number of rounds.
TOO_FAST = "Unable to get accurate CPU usage"
ATTEMPTS = 50


def create(argv):
    """Run a ``qemu-img create``; raises CommandFailed."""
    for _ in range(ATTEMPTS):
        done = run([str(word) for word in argv], 120, check=False)
        if TOO_FAST not in done.stderr:
            break
    done.checked()
