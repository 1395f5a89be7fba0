"""Each JSON format of a release is read, and is written back without a loss.

So nodes of that release also find their values in what today's code sends them.
"""

import json

import pytest
from lab.releases.stored import assert_has_all
from lab.releases.stored_records import FOLDER, declared

TODAY = declared()
SAMPLES = [
    pytest.param(name, sample, id=f"{file.stem}-{name}")
    for file in sorted(FOLDER.iterdir())
    for name, sample in json.loads(file.read_text()).items()
]


@pytest.mark.parametrize(("name", "sample"), SAMPLES)
def test_every_field_of_a_released_record_keeps_its_place_and_value(name, sample):
    content = TODAY[name].read(json.dumps(sample), "the sample")
    assert_has_all(json.loads(TODAY[name].text(content)), sample, left_out=())
