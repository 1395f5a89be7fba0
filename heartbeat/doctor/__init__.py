"""The doctor: what will go wrong in this cluster, found before it does.

``source`` collects the evidence, ``checks`` look at it, ``examination`` runs them and
``output`` prints the report. ``overview``, ``placement`` and ``down`` answer for status
and explain: what runs where, and why. ``problems`` decides what status reports.
Asks and explains; changes nothing.
"""
