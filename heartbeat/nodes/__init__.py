"""Work on nodes: maintenance, balancing, power, and going on without lost ones.

- ``preflight``    whether guests could move live now, asked on their nodes
- ``moves``        moves guests live, a few at a time, and reads back where they run
- ``maintenance``  nodes are emptied, worked on, and filled again, one after the other
- ``balance``      guests leave hosts on which they wait
- ``power``        hosts that are not needed are switched off, and on again in time
- ``shutdown``     the whole cluster stops and starts again, also for a UPS
- ``unblock``      the cluster goes on without nodes that are off for certain

One rule for all: propose, ask the forecast, act, read back.
"""
