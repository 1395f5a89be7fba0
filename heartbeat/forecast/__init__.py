"""What Pacemaker will do, by its own scheduler (``crm_simulate``) and nothing else.

``failures`` answers for every failure, and ``accounting`` sees to it that no guest of a
lost node is missing from the answer. ``changes`` makes one change in a copy of the
CIB, ``scheduler`` is the one place that runs crm_simulate. ``newcomer`` says whether
one guest more fits, ``spare`` how much memory a node can lend, ``dependents`` what
stops with a guest, ``proof`` whether a fence device is known to switch its node. Called
by every command that speaks of what Pacemaker does; changes no cluster, leaves no copy
of a CIB behind.
"""
