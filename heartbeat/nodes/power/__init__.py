"""``vmha power``: switches hosts off that are not needed, and on before they are.

- ``decision``  what to do next, if anything; pure
- ``proposal``  what is known, and what speaks against the decision
- ``shutdown``  a host is emptied, leaves the cluster in order, and is switched off
- ``boot``      a host is switched on, proves itself, and takes guests again

A host that sleeps is maintained: its guests have left live, it is on standby, and it
takes guests again only after the checks of ``maintenance``. It keeps its vote, so a
majority of all votes stays awake, also after a failure.
"""
