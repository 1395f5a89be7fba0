"""GuestWatch sees hundreds of migrations and stops on nodes that are not strained."""

import pytest
from cluster.failover.test_strain import LIMIT_S, MIGRATIONS, STOPS, disturb, listened

__all__ = ["listened"]  # a fixture


@pytest.mark.long
@pytest.mark.timeout(LIMIT_S)
def test_no_migration_and_no_stop_is_reported_as_a_death(lab, listened, watch, figures):
    said = disturb(lab, listened, watch, 0.0, MIGRATIONS, STOPS)
    figures.append(f"beside GuestWatch: {said}")
