"""Lets Pacemaker try again what it has given up: guests, mounts and fence devices.

``backoff`` says when, ``definitions`` and ``forecast.retries`` say whether and where,
and ``clearing`` does it. docs/decisions/0060 has the reasons.
"""
