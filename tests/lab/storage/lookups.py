"""Makes one lookup of a file fail, as NFS does after a hiccup; the next one works."""

import errno
import os


def fail_once(patch, fragment, number=1, failed=lambda: None, code=errno.EIO):
    """Let stat(2) fail for the Nth time that a path has this fragment.

    ``patch`` is ``setattr``, or that of monkeypatch. ``failed`` is called just before.
    """
    left = [number]

    def faulty(real):
        def look(path, *more, **options):
            if fragment in str(path):
                left[0] -= 1
                if left[0] == 0:
                    failed()
                    raise OSError(code, os.strerror(code), str(path))
            return real(path, *more, **options)

        return look

    for name in ("stat", "lstat"):
        patch(os, name, faulty(getattr(os, name)))
