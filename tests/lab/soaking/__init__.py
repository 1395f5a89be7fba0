"""The command ``tests/soak``: overlapping faults and killed commands, in rounds.

schedule    what happens when, from a seed
shapes      the clusters; ``embedded`` and ``mirrored`` build them
faults      how each fault begins and ends
operations  the command lines, and the decisions that status may ask for
timeline    all that was done and seen; ``consoles`` adds the guests' writes
judge       the four rules, as pure functions over the timeline
rounds      plays a round, waits for the recovery, and calls the judge
planted     defects that the judge must catch

Nothing that judges imports vmha.
"""
