"""The load of guests and nodes: now, and over an hour, a day and a month.

``counters`` reads the kernel, and ``rates`` makes a load of two readings. ``archive``
keeps it in RRD files. ``node`` is what each host does and answers, and ``series`` joins
the hosts' answers. Decision 0069 says why none of it asks libvirt.
"""
