"""A guest's new name in the text of a cluster file."""

import pytest
import yaml

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile.renaming import with_name

TEXT = """\
x-late: &late {{after: [{0}]}}  # für app
guests:
  {0}:
    config: /srv/{0}.xml
    class: app
    mirror: app
  app2: {{<<: *late, tags: [app]}}
rules:
  - together: &pair [{0}, app2]
  - {{pin: *pair, nodes: [n1]}}
  - avoid:
      - {0}
"""


def test_only_what_names_the_guest_changes():
    text = with_name(TEXT.format("app"), "app", "db", "/srv/app.xml", "/srv/db.xml")
    assert text == TEXT.format("db")


def test_a_name_stays_a_text():
    text = with_name("guests: {'app': {}}", "app", "no", "", "")
    assert yaml.safe_load(text) == {"guests": {"no": {}}}


def test_a_name_with_an_alias_that_means_something_else_is_refused():
    with pytest.raises(Refused, match="line 2"):
        with_name("guests:\n  &n app: {mirror: *n}", "app", "db", "", "")
