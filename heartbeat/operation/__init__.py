"""What all requests share.

- ``context``   the cluster, this node, the clock and the caller, as one argument
- ``view``      the cluster at one moment
- ``events``    what the caller hears meanwhile
- ``refusal``   a reason against an operation
- ``errors``    a request that cannot be carried out as it is given
- ``runner``    ``Operation``, and the one way in which it is carried out
- ``claim``     one operation at a time in the whole cluster
- ``node_call`` work on one node, with a request and a reply
- ``stored_cib`` the wait until the members have stored a change
- ``tasks``     operations that run without a terminal

Nothing here prints, or knows a capability.
"""
