"""A size in the cluster file reserves room, and resizes no guest."""

from lab.clusters.commanded import Vmha

XML = "<domain><name>app1</name><memory unit='MiB'>{}</memory><vcpu>1</vcpu></domain>"


def test_a_size_that_the_guest_does_not_have_names_resize(tmp_path):
    vmha = Vmha(tmp_path)
    config = tmp_path / "app1.xml"
    config.write_text(XML.format(1024))
    vmha.edit("/srv/guests/app1.xml", str(config))
    assert vmha.on_file("apply", "--yes") == 0
    assert "vmha resize" not in vmha.said

    vmha.edit("silver, cpu: 1, memory_mib: 1024", "silver, cpu: 1, memory_mib: 1536")
    vmha.edit("db1, class: silver, cpu: 1", "db1, class: silver, cpu: 2")
    vmha.on_file("diff")
    assert "vmha resize app1 --memory 1536\n" in vmha.said

    config.write_text(XML.format(1536))
    assert vmha.on_file("apply", "--yes") == 0
    assert "vmha resize app1" not in vmha.said
    assert "vmha resize db1 --cpu 2\n" in vmha.said
