"""One typed function for each subcommand; the only place that combines capabilities.

Each takes a ``Context`` first, reports through it, and returns data. One that changes
something also takes a ``Consent``, and has its ``Operation`` beside it. No subcommand
imports another: what two need is in a capability, or in a module here without a
subcommand if it combines several.

Nothing here prints or reads a command line. These names are private to vmha: other
programs use ``vmha --json-lines``.
"""
