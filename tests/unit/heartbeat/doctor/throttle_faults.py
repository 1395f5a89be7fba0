"""The faults of Pacemaker's throttle that the doctor finds (see ``faults``)."""

from __future__ import annotations

THROTTLE = {
    "throttle-default": [
        (lambda ill: ill.drop(".//nvpair[@name='load-threshold']"), "is not set"),
    ],
    "node-throttled": [
        (lambda ill: ill.tell("n3", "host", "load", value=193), "half of its actions"),
        (lambda ill: ill.tell("n3", "host", "load", value=321), "one action at a time"),
    ],
}
