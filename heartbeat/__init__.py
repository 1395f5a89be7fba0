"""The cluster around the agents, which are next door in ``agents/`` and ``fence/``.

``command`` parses and prints, and ``api`` has one function for each subcommand.
``web`` is the page for Cockpit, which runs the command.
``setup``, ``apply``, ``importing``, ``switch``, ``doctor``, ``history``, ``drill``,
``backup``, ``snapshot``, ``site``, ``guests``, ``nodes``, ``mirror`` and ``timing`` are
what a person asks for; they never import each other. The other folders are what they
stand on.
"""
