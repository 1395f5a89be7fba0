"""``tests/bench failover``: a full node is lost or emptied, with each kit in turn.

kits       the configurations that are compared
linux      guests that have freed half of their memory
gauges     what is read from outside the nodes: consoles, logs, processor time
stage      the one lab, and one trial on it
scenarios  which trials there are, and their limits
shown      the run, its table and its JSON
"""
