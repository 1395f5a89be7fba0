"""The cluster around the agents, which are next door in ``agents/`` and ``fence/``.

``command`` has the subcommands. ``setup``, ``apply``, ``importing``, ``doctor``,
``history``, ``drill``, ``backup``, ``operations`` and ``timing`` are what a person asks
for; they never import each other. The other folders are what they stand on.
"""
