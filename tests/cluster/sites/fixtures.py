"""The fixtures of the scenarios with two sites."""

import os

import pytest
from lab.embedded.sites import two_sites


@pytest.fixture(scope="module")
def sites(debs, suite):
    """Two clusters without guests, not yet paired."""
    with two_sites(f"sites-{os.getpid()}", suite, debs) as both:
        yield both
