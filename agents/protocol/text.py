"""Makes text safe to print: without control characters, and short enough.

Called for exit reasons, log messages and a fence agent's stderr. They may quote any
text: colours of a script, messages of libvirt, arguments of processes, answers of a
BMC. Pacemaker writes the exit reason into its XML; with control characters in it,
Pacemaker 3.0.0 cannot read that XML any more.
"""

from __future__ import annotations

# ECMA-48: control sequences (colours), control strings (window titles) and short
# sequences; each begins with ESC or with the equivalent C1 character.
_SEQUENCES = (
    r"(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]?"
    r"|(?:\x1b[]PX^_]|[\x90\x98\x9d-\x9f])[^\x07\x1b\x9c]*(?:\x07|\x1b\\|\x9c)"
    r"|\x1b[ -/]*[0-~]?"
)
CUT = "..."


def printable(text: str) -> str:
    """Return a text that a terminal, a log and an XML document can show.

    Escape sequences are removed, and white space becomes spaces. Other unprintable
    characters become question marks: control characters, lone surrogates,
    noncharacters, and those that change the text direction.
    """
    if text.isprintable():
        return text
    import re  # 6 ms, needed only for such a text

    text = re.sub(_SEQUENCES, "", text)
    return "".join(c if c.isprintable() else " " if c.isspace() else "?" for c in text)


def one_line(text: str) -> str:
    """Return a printable text as one line with single spaces."""
    return " ".join(printable(text).split())


def virsh_domain(name: str, uuid: str) -> str:
    """Return the word for a guest in a virsh command that a person is to copy.

    That is the quoted name, or else the UUID: virsh takes "100" for the ID of another
    guest and "-x" for an option, and a message does not keep double spaces.
    """
    import shlex  # with re 6 ms, needed only for such a message

    is_usable = name[:1].isalpha() and name == one_line(name)
    return shlex.quote(name if is_usable else uuid or name)


def fitting(text: str, most_bytes: int) -> str:
    """Return the text, cut between two words to at most ``most_bytes`` of UTF-8."""
    if len(text.encode()) <= most_bytes:
        return text
    head = text.encode()[: most_bytes - len(CUT)].decode(errors="ignore")
    space = head.rfind(" ")
    if space > len(head) * 2 // 3:  # else it ends in one long word, such as a path
        head = head[:space]
    return head.rstrip(" ,;:(") + CUT
