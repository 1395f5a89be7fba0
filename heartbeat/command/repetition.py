"""Options with one value; argparse would silently keep the last of several."""

from __future__ import annotations

import argparse


class Once(argparse.Action):
    """Refuses a second, different value."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: str | None = None,
    ) -> None:
        """Store the value."""
        if getattr(namespace, self.dest) not in (None, values):
            raise argparse.ArgumentError(self, "it takes one value: give it only once")
        setattr(namespace, self.dest, values)
