"""The output formats of ``write-manual``: manual pages, Markdown, completions."""

from __future__ import annotations

import os
import re
import textwrap
import time
from pathlib import Path

from checkout import read_version

SECTIONS = {"5": "File formats", "7": "OCF resource agents", "8": "System management"}
GENERATED = (
    "Generated from the code by `packaging/write-manual --reference docs/reference`."
)


class Page:
    """A manual page in the man macros, text escaped."""

    def __init__(self, name: str, section: str, summary: str) -> None:
        self.name = f"{name}.{section}"
        self.folder = f"man{section}"
        day = time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", "0") or 0))
        date = time.strftime("%Y-%m-%d", day)
        heading = SECTIONS[section]
        version = f"vmha {read_version()}"
        title = f'.TH "{name.upper()}" {section} "{date}" "{version}" "{heading}"'
        self._lines = ["'\\\" -*- coding: utf-8 -*-", title, ".nh", ".ad l"]
        self.section("NAME")
        # apropos splits at " - ", which has to be exactly this.
        self._lines.append(f"{escape(name)} \\- {escape(summary)}")

    def section(self, title: str) -> None:
        """Begin a section."""
        self._lines.append(f'.SH "{escape(title)}"')

    def subsection(self, title: str) -> None:
        """Begin a part of a section."""
        self._lines.append(f'.SS "{escape(title)}"')

    def text(self, text: str) -> None:
        """Add paragraphs; an empty line ends one."""
        for paragraph in text.strip().split("\n\n"):
            self._lines.append(".PP")
            self._prose(paragraph)

    def example(self, text: str) -> None:
        """Add lines that must not be filled."""
        self._lines += [".PP", ".RS 4", ".nf"]
        self._lines += [escape(line) for line in text.strip("\n").split("\n")]
        self._lines += [".fi", ".RE"]

    def entry(self, term: str, text: str, more: str = "") -> None:
        """Add a named entry; `more` says in italics what kind it is."""
        tail = f" \\fR({escape(more)})" if more else ""
        self._lines += [".TP", f"\\fB{escape(term)}\\fR{tail}"]
        first, *rest = text.strip().split("\n\n")
        self._prose(first)
        for paragraph in rest:
            self._lines.append(".IP")
            self._prose(paragraph)

    def write(self, folder: Path) -> None:
        """Write the page below a folder of manual pages."""
        place = folder / "man" / self.folder / self.name
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text("\n".join(self._lines) + "\n", encoding="utf-8")

    def _prose(self, text: str) -> None:
        self._lines += [escape(line.strip()) for line in text.splitlines()]


class Markdown:
    """A page of docs/; consecutive entries form a table."""

    def __init__(self, title: str, column: str) -> None:
        self._column = column
        self._blocks = [f"# {title}", GENERATED]

    def section(self, title: str) -> None:
        """Begin a section."""
        self._blocks.append(f"## {title}")

    def subsection(self, title: str) -> None:
        """Begin a part of a section."""
        self._blocks.append(f"### {title}")

    def contents(self, summaries: dict[str, str]) -> None:
        """Add links to sections, by their titles."""
        rows = []
        for title, summary in summaries.items():
            anchor = title.lower().replace(":", "").replace(" ", "-")
            rows.append(f"- [{title}](#{anchor}): {literal(summary)}")
        self._blocks.append("\n".join(rows))

    def text(self, text: str) -> None:
        """Add paragraphs; one with indented lines keeps its layout."""
        for paragraph in filter(None, text.strip().split("\n\n")):
            if re.search(r"(?m)^  ", paragraph):
                self.example(paragraph)
            else:
                self._blocks.append(literal(paragraph))

    def example(self, text: str) -> None:
        """Add lines that must not be filled."""
        self._blocks.append(f"```text\n{textwrap.dedent(text).rstrip()}\n```")

    def entry(self, term: str, text: str, more: str = "") -> None:
        """Add a row; `more` says in italics what kind it is."""
        if not self._blocks[-1].startswith("|"):
            self._blocks.append(f"| {self._column} | Meaning |\n|---|---|")
        kind = f"*({literal(more)})* " if more else ""
        cells = (f"`{term}`", kind + literal(" ".join(text.split())))
        row = " | ".join(cell.replace("|", "\\|") for cell in cells)
        self._blocks[-1] += f"\n| {row} |"

    def write(self, file: Path) -> None:
        """Write the page."""
        file.write_text("\n\n".join(self._blocks) + "\n", encoding="utf-8")


def literal(text: str) -> str:
    """Return text that Markdown shows as it stands."""
    return re.sub(r"[\\*<`#]|\b_", r"\\\g<0>", text)


def escape(text: str) -> str:
    """Return text that roff sets as it stands."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace('"', "\\(dq")
    text = text.replace("'", "\\(aq").replace("`", "\\(ga").replace("^", "\\(ha")
    text = text.replace("~", "\\(ti")
    return f"\\&{text}" if text.startswith(".") else text


def write_completion(
    folder: Path, name: str, words: list[str], has_subcommands: bool = False
) -> None:
    """Write a completion for bash. After a subcommand, the command itself is asked.

    Its answer does not go through compgen, which would expand it.
    """
    asking = f"""\
    if ((COMP_CWORD > 1)); then
        mapfile -t COMPREPLY < <(timeout --foreground -k 1 3 {name} --complete \\
            "${{COMP_WORDS[@]:1:COMP_CWORD}}" </dev/null 2>/dev/null)
        return
    fi
"""
    text = f"""\
# Completion of {name} for bash, made from its declarations.
_{name}() {{
{asking * has_subcommands}    local words="{" ".join(words)}"
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "${{COMP_WORDS[COMP_CWORD]}}")
}}
complete -o default -F _{name} {name}
"""
    place = folder / "bash-completion/completions" / name
    place.parent.mkdir(parents=True, exist_ok=True)
    place.write_text(text, encoding="utf-8")
