"""Lets Pacemaker try again what it has given up: guests, mounts and fence devices.

``backoff`` says when, ``definitions`` and ``forecast.retries`` say whether and where,
and ``clearing`` does it, also for the remote hosts of ``postdated``.
docs/decisions/0060 has the reasons.
"""
