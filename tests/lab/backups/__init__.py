"""Backups and restores without daemons, and a model of what they must never do.

site      two nodes, a guest's images and a folder of copies; the real command on them
standins  what stands for Pacemaker, ssh and libvirt there
commands  the commands of a restore there
killing   ends a command before one of its effects
power     a site whose storage loses what is not flushed
recording sites as the first format has them
model     drives any such site in a random order, and checks the invariants
"""
