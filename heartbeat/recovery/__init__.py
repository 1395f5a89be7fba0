"""Lets Pacemaker try again what it has given up: guests, mounts and fence devices.

``backoff`` says when, ``forecast.retries`` says whether, and ``clearing`` does it.
docs/decisions/0060 has the reasons.
"""
