"""Messages about failures: one for each incident, from one node.

``alert`` is the program that Pacemaker starts for each event; it only writes records.
On each node ``vmha-alerts.service`` runs the ``sender``:

- ``spool``    the new records of this node
- ``news``     what nobody has got a message about yet; every node publishes its part
- ``cluster``  what the nodes publish, and the state of the cluster
- ``lasting``  what is reported once: retries, crash loops, silent services, warnings
- ``message``  what a person reads
- ``targets``  mail, webhook, command
- ``delivery`` whether senders run and targets accept, for ``vmha status``
"""
