"""What the tests stand on; the tests themselves are in the folders beside this one.

embedded         a real cluster on this machine: the class Lab, and the command ``lab``
machines         whole emulated Debian machines, each with its own kernel
images           what it boots: the nodes' Debian, the tiny guest; built once, then kept
hosts            two hosts with a libvirtd each and no cluster, for the resource agents
controllers      BMCs, real simulators and scripted ones, and a bad network before them
fencing          calls of the fence agents, as Pacemaker's fencer makes them
backups          a guest and its copies without daemons; a model of backups
lockstep         a guest in lockstep, its client, and a witness of who answers
clusters         cluster files and CIBs that several tests speak of
checkout         this checkout as others see it: installed, packaged, parsed, read
behaviour        the table behind ``tests/bench behaviour``: ours beside VirtualDomain
fence_behaviour  the table behind ``tests/bench fence-behaviour``: beside fence_ipmilan
benchmarks       the command ``tests/bench``
showcase         the command ``tests/demo``
soaking          the command ``tests/soak``
tiers            the command ``tests/all``

The modules right here are for all of them: other programs, processes, waiting, errors.
Nothing here imports a tier's folder.
"""

from .embedded import Lab, LabError, Progress

__all__ = ["Lab", "LabError", "Progress"]
