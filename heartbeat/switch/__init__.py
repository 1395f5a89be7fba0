"""Running resources change their agent without a stop.

- ``plan``    which agent each resource gets, and whether its parameters fit
- ``agents``  the change in maintenance mode, its journal, and the way back
"""
