"""One typed function for each subcommand; the only place that combines capabilities.

Each takes a ``Context`` first, reports through it, and returns data. One that changes
something also takes a ``Consent``, and has its ``Operation`` beside it. Nothing here
prints or reads a command line. These names are private to vmha: other programs use
``vmha --json-lines``.
"""
