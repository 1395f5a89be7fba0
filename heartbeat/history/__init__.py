"""What happened to nodes and guests: timeline, outages, report, alerts, metrics.

- ``incident``  what history consists of: stages, outages, causes
- ``finding``   incidents in the events of all nodes; the others below are its parts
- ``losses``    lost nodes, and how they were fenced
- ``blackouts`` times in which no node ran
- ``outages``   each guest followed through its events
- ``causes``    what an event shows: a crash, a panic, a hang, an order
- ``failover``  the loss of a node, with its stages and its cause
- ``wording``   names, times and causes in words

- ``recorder``  what is done each minute: the ledger's lines, kept on every node
- ``ledger``    their files; ``entries`` reads them together, ``recent`` asks for news
- ``probes``    when services gave no answer; ``silences`` makes outages of that
- ``sla``       seconds of outage against what is allowed; ``spans`` does the sums
- ``proofs``    when fencing last switched a node off
- ``report``    one page for the person who pays
- ``metrics``   the text for Prometheus
"""
