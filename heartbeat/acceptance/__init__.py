"""``vmha acceptance``: tries an installed cluster with a throw-away guest.

steps       what is tried, in order, and what counts as passed
commands    runs vmha's own subcommands, but none that would affect another guest
counter     the guest: one boot sector that counts on its disk
leftovers   the journal of a run, and the removal of what it has made
denials     what SELinux or AppArmor have denied meanwhile
report      the results, and their text
"""
