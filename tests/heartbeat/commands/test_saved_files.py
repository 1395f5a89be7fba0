"""The command on files as people save and name them, with Pacemaker's own tools."""

import pytest
from lab.clusters.commanded import Vmha

from vmha.agents.vm import configuration
from vmha.heartbeat.clusterfile.reading import read
from vmha.heartbeat.setup import accounts
from vmha.heartbeat.setup.names import resource_name

UUID = "<uuid>6f1b1c5e-2b0a-4d0e-9a55-0c3d1f6e7a01</uuid>"


@pytest.fixture
def vmha(tmp_path):
    return Vmha(tmp_path)


def add(vmha, name, *words, more="", file="new.xml"):
    config = vmha.file.with_name(file)
    body = f"<name>{name}</name>{more}<memory unit='M'>128</memory>"
    config.write_text(f"<domain type='kvm'>{body}</domain>", "utf-8")
    return edit(vmha, "add", str(config), *words)


def edit(vmha, *words):
    return vmha(*words, "--file", str(vmha.file), "--yes", "--force")


@pytest.mark.parametrize(
    ("name", "resource"),
    [
        ("web--1", "web--1"),
        ("100", "vm-100"),
        ("Windows 10 (old)", "Windows-10-old"),
        ("büro", "buro"),
        ("vmha-test", "vm-vmha-test"),
    ],
)
def test_a_name_of_libvirt_becomes_one_of_pacemaker(name, resource):
    assert resource_name(name) == resource


def test_names_without_a_latin_letter_stay_different():
    assert resource_name("会计") != resource_name("邮件")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_add_and_remove_keep_encoding_and_line_ends(vmha, encoding):
    saved = vmha.file.read_text().replace("\n", "\r\n").encode(encoding)
    vmha.file.write_bytes(saved)
    assert add(vmha, "3cx") == 0, vmha.said
    assert vmha.configured().find(".//primitive[@id='vm-3cx']") is not None
    added = vmha.file.read_bytes().decode(encoding)
    assert "vm-3cx" in added
    assert added.count("\n") == added.count("\r\n")
    assert edit(vmha, "remove", "vm-3cx") == 0, vmha.said
    assert vmha.file.read_bytes() == saved


@pytest.mark.parametrize("write", [accounts.save, configuration.write])
def test_setup_and_resize_keep_them_too(tmp_path, write):
    (tmp_path / "file").write_bytes(b"\xef\xbb\xbfa\r\n")
    write(str(tmp_path / "file"), "a\nb\n")
    assert (tmp_path / "file").read_bytes() == b"\xef\xbb\xbfa\r\nb\r\n"


def test_another_name_is_a_way_on_but_never_adds_a_guest_twice(vmha):
    assert add(vmha, "n1") == 2
    assert "--name" in vmha.said
    assert add(vmha, "n1", "--name", "a b") == 2
    assert add(vmha, "n1", "--name", "on", more=UUID) == 0, vmha.said
    assert "on" in [guest.name for guest in read(str(vmha.file)).guests]
    for name, more in (("n1", ""), ("renamed", UUID)):
        assert add(vmha, name, "--name", "again", more=more, file="copy.xml") == 2
        assert "already has the guest on" in vmha.said


def test_comments_in_the_cib_change_no_answer(vmha):
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    vmha.edit("memory_mib: 2048", "memory_mib: 1024")

    def answers():
        return vmha.on_file("diff"), vmha.said, vmha("import"), vmha.said

    plain = answers()
    vmha.cib.write_text(vmha.cib.read_text().replace(">", "><!-- mine -->"))
    assert answers() == plain


def test_the_name_of_the_file_stays_in_the_first_comment(vmha):
    vmha.on_file("render", "--as", "corosync")
    plain = vmha.said.splitlines()
    vmha.file = vmha.file.rename(vmha.file.with_name("a\nb.yaml"))
    assert vmha.on_file("render", "--as", "corosync") == 0
    assert vmha.said.splitlines()[1:] == plain[1:]


@pytest.mark.parametrize(
    ("value", "is_misread"),
    [("büro", True), ("a\\", True), ('a\\"b', True), ('a\\b"', False)],
)
def test_a_value_that_crm_misreads_gets_a_warning(vmha, value, is_misread):
    vmha.edit("username: a,", f"username: '{value}',")
    assert vmha.on_file("render", "--as", "crm") == 0
    assert ("crm can misread primitive vmha-fence-n1" in vmha.said) == is_misread
