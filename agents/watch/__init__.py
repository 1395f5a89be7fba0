"""``ocf:vmha:GuestWatch``: a listener on each node that reports a dead guest at once.

Pacemaker starts it as a clone. It never decides to start, stop or resume a guest. After
an event of libvirt it repeats the guest's own monitor, and reports only a failure that
this monitor finds.

- ``main``       the agent: its operations and their timeouts
- ``actions``    start, stop and monitor of the listener's process
- ``listener``   its work: handles events, answers the monitors of guests
- ``queue``      events that are not handled yet, one entry for each guest
- ``running``    the guests that are known to run
- ``checkups``   which deep monitors it may answer; who writes a crash dump
- ``lives``     records when guests begin to execute, end or answer
- ``shutdowns``  finds a guest that has ended under a command that was killed
- ``recheck``    repeats a guest's monitor and reports a failure to Pacemaker
- ``relay``      asks other nodes for a start, over shared logins
- ``forks``      runs the guests' actions in forks of a process that has loaded them
- ``verdict``    decides whether to report; pure
"""
