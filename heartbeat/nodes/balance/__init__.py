"""``vmha balance``: moves guests off hosts on which they wait.

- ``counters``   what a node has counted: how long its guests ran and waited
- ``rounds``     asks all nodes, and keeps their answers for the timer
- ``load``       what hosts and guests need, smoothed; pure
- ``decision``   the one move that helps most, or why there is none; pure
- ``trial``      what Pacemaker makes of a move, during it and afterwards; pure
- ``fitness``    whether a guest can migrate live now
- ``proposal``   the move that all of these agree to
- ``moving``     one live migration, after which no constraint stays

Its usual answer is that there is nothing to do.
"""
