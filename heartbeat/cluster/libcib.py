"""Patches the CIB without the election that cibadmin causes (docs/decisions/0065).

From Pacemaker 2.1.7 on, a change of the status makes all controllers write the history
anew, unless its client has the name of one of a few tools (do_cib_updated). None of
those takes a patch, so this signs on to the library with one's name. Its functions are
internal, and equal from 2.1.7 to 3.0.2; they are called in a process of their own.
"""

from __future__ import annotations

import sys

# Without vmha's package, so that it starts quickly while a guest is paused.
_START = "import runpy, sys; sys.exit(runpy.run_path(sys.argv[1])['apply']())"
CLIENT = b"crm_resource"
SYNC_CALL = 1 << 12


def command() -> list[str]:
    """Return the program that applies its input. Without any, it only connects."""
    return [sys.executable, "-IS", "-c", _START, __file__]


def apply() -> str | None:
    """Be that program; return what has failed."""
    from ctypes import CDLL, byref, c_char_p, c_void_p
    from ctypes.util import find_library

    try:
        library = CDLL(find_library("cib") or "libcib.so")
        if not hasattr(library, "cib__get_notify_patchset"):  # it came with 2.1.7
            return "this host's Pacemaker is older than the cluster's, or unknown"
        parse = getattr(library, "pcmk__xml_parse", None) or library.string2xml
        connect = library.cib__signon_query
        request = library.cib_internal_op
        explain = library.pcmk_strerror
        library.pcmk__cli_init_logging(CLIENT, 0)  # also names the client
    except (OSError, AttributeError) as error:
        return f"Pacemaker's library is unknown: {error}"
    parse.restype = c_void_p
    explain.restype = c_char_p
    cib = c_void_p()
    if code := connect(None, byref(cib), byref(c_void_p())):
        return f"Pacemaker does not answer (error {code})"
    text = sys.stdin.buffer.read()
    if not text.strip():
        return None
    patch = c_void_p(parse(text))
    code = request(cib, b"cib_apply_diff", None, None, patch, None, SYNC_CALL, None)
    return explain(code).decode() if code else None
