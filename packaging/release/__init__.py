"""The parts of ``build-release``.

``key`` signs, ``apt`` and ``dnf`` make one repository each, ``page`` writes the front
page, ``folder`` replaces the served folder in one step, and ``tools`` starts programs.
"""
