"""``ocf:vmha:VirtualMachine``: one guest, started, monitored, migrated and stopped.

Pacemaker starts ``main`` once for each operation. One module for each action:

- ``start``          (``peers``: does it run elsewhere? ``confirmation``: does it stay?)
- ``monitor``, ``validate``
- ``stop``           (``shutdown``: how it asks; ``escalation``: when it uses force)
- ``migration``      migrate_to and migrate_from

What they stand on:

- ``presence``       does the guest run here, and is it the right one?
- ``parameters``     what users may set, declared by topic in ``declared``; ``policies``
                     reads those that a monitor needs, and never fails over a typo
- ``inside``         which checks a check level runs
- ``checkup``        is a running guest alive inside? Judged by ``health`` with what
                     ``history`` kept; ``scripts`` are the user's own checks
- ``processors``     what its vCPUs do; ``threads``: what its QEMU does
- ``configuration``  the definition, written back to its file
- ``leftovers``      what libvirt keeps of a guest: definition, autostart, memory image
- ``firmware``       UEFI variables and TPM state that do not move with the guest
- ``tpm``            TPM state on a volume
- ``frozen``         file systems that a backup may have left frozen
- ``pause``          tells the cluster of a guest that does not execute
- ``unchecked``      and of a start for which a node did not answer
- ``attributes``     removes these after a stop
- ``listener``       asks GuestWatch first; ``delegation`` has it run an action
- ``watch_socket``   the messages between the agent and GuestWatch
- ``utilization``    what the guest needs of a node, for Pacemaker's placement

It never decides where a guest runs: Pacemaker does.
"""
