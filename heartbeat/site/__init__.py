"""Replicas of guests at a second site: ``vmha site``.

A replica is a guest's images at the site that does not run it, plus one record. The
record always names a whole moment. Only the site that owns a guest runs and sends it.

- sending:    ``sender``, ``turns``, ``cycle``, ``running``, ``stopped``,
              ``differences``; ``assignment`` finds the node that sends
- the line:   ``connection``, ``wire``; ``pairing`` and ``keys`` set it up
- receiving:  ``receiver``, ``staging``, ``store``, ``blocks``
- both ends:  ``nbd``, ``checksums``, ``paths``; ``survey`` reads the lag
- ownership:  ``owners``, ``agreement``, ``rounds``, ``takeover``, ``booth``
- moving:     ``arrival``, ``departure``, ``definition``, ``entry``; ``choice`` of the
              site, the ``report`` of a failover, a start on a single ``server``
- testing:    ``drills``
"""
