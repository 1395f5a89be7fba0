"""The paths that a guest needs on its node, as libvirt reads its definition."""

import pytest

from vmha.agents.domainxml import document, needs


@pytest.mark.parametrize(
    ("disk", "source", "paths"),
    [
        ("type='file'", "file='/a'", ["/a"]),
        ("", "file='/a'", ["/a"]),
        ("type='block'", "dev='/a'", ["/a"]),
        ("type='dir'", "dir='/a'", ["/a"]),
        ("type='file'", "dev='/a'", []),
        ("type='file'", "file='/a' startupPolicy='optional'", []),
        ("type='file'", "file='/a' startupPolicy='requisite'", []),
        ("type='file'", "file='/a' startupPolicy='mandatory'", ["/a"]),
    ],
)
def test_a_disk_needs_its_source_unless_the_guest_can_start_without(
    disk, source, paths
):
    xml = f"<domain><devices><disk {disk}><source {source}/></disk></devices></domain>"
    assert needs.of(document.parse(xml, "a test")).paths == paths
