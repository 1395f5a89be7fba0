"""``vmha site pair`` and ``forget``, with real keys and files."""

import subprocess

import pytest
from lab.clusters.mountstats import nfs
from lab.operations.pairing import UUID, Machines, guest_forgotten

from vmha.heartbeat.cluster import shares
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import connection, keys, pairing, store
from vmha.heartbeat.site.owners import Owners


@pytest.fixture
def machines(tmp_path, monkeypatch):
    return Machines(tmp_path, monkeypatch)


def pair(machines, *more):
    return machines.context.vmha(*machines.words, *more)


def test_each_site_accepts_the_others_key_only_for_its_replicas(machines, tmp_path):
    authorized = tmp_path / "n1/authorized_keys"
    authorized.write_text("ssh-ed25519 AAAA admin\n")
    assert pair(machines)[0] == 0
    north = keys.stored(replicas.pairing("south"))
    with machines.on("south"):
        south = keys.stored(replicas.pairing("north"))
        public = keys.public(south.paired)
    assert (south.paired.is_single, south.paired.hosts) == (True, ("n1", "n2"))
    assert south.private != north.private
    assert pair(machines)[0] == 0
    admin, site = authorized.read_text().splitlines()
    assert admin == "ssh-ed25519 AAAA admin"
    assert site.startswith('restrict,command="')
    assert site.endswith(f'exec vmha site-receive south" {public} vmha-site')
    with machines.on("n2"):
        assert keys.stored(replicas.pairing("south")) == north
        assert (north.paired.keys / "key").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("version", "local_lock", "is_refused", "warnings"),
    [
        ("4.2", "none", False, 0),
        ("3", "none", False, 1),  # none for the single server
        ("3", "flock", True, 0),
        ("3", "posix", True, 0),
        ("3", "all", True, 0),
    ],
)
def test_a_cluster_needs_locks_that_reach_the_nfs_server_and_end_with_a_node(
    machines, tmp_path, monkeypatch, version, local_lock, is_refused, warnings
):
    mounts = tmp_path / "mountstats"
    mounts.write_text(nfs("/", version=version, local_lock=local_lock))
    monkeypatch.setattr(shares, "MOUNTSTATS", str(mounts))
    code, *said = pair(machines)
    assert bool(code) == ("needs locks between" in str(said)) == is_refused
    assert str(said).count("NFS 3 keeps the locks") == warnings


def test_a_node_that_joins_gets_the_keys_and_the_other_site_learns_of_it(machines):
    pair(machines)
    machines.nodes.append("n3")
    machines.context.time_s = 0
    assert pairing.catch_up(machines.context) == []
    assert "n3" in machines.authorized()
    with machines.on("south"):
        assert pairing.catch_up(machines.context) == []
        south = keys.stored(replicas.pairing("north"))
    assert "n3" in south.paired.hosts
    assert "ssh-ed25519 n3" in south.host_keys


@pytest.mark.parametrize(
    "words",
    [
        ["--folder", "relative"],
        ["--remote-folder", "/no/such/mount"],
        ["--own-host=-x"],
        ["--own-host=[::1]:22"],
    ],
)
def test_bad_input_changes_nothing(machines, words):
    assert pair(machines, *words)[0] == 2
    assert (machines.context.effects, machines.authorized()) == ([], set())


def test_a_folder_that_a_node_does_not_share_is_refused(
    machines, tmp_path, monkeypatch
):
    call = machines.call

    def elsewhere(node, words, deadline, stdin):
        return call(node, words, deadline, stdin.replace("/here/", "/local/"))

    monkeypatch.setattr(machines, "call", elsewhere)
    assert "all nodes share" in pair(machines)[2]
    assert not machines.authorized()
    assert not (tmp_path / "here").exists()


def test_debians_example_cluster_is_not_taken_for_a_site(machines, monkeypatch):
    machines.nodes = ["node1"]
    read, example = machines.read, machines.read(None)
    example.find(".//nvpair").set("value", "debian")
    machines.nodes = ["n1", "n2"]
    monkeypatch.setattr(
        machines, "read", lambda _: example if machines.own == "south" else read(_)
    )
    assert "south runs the empty example cluster" in pair(machines)[2]
    assert not machines.authorized()


def test_a_node_whose_pacemaker_is_stopped_is_no_single_server(machines, tmp_path):
    (tmp_path / "cib.xml").touch()
    assert pair(machines)[0] == 2
    assert not machines.authorized()


@pytest.mark.parametrize(
    ("host", "name", "port"),
    [("a", "a", 22), ("a:2222", "a", 2222), ("::1", "::1", 22)],
)
def test_ssh_reads_each_form_of_a_host(host, name, port):
    keys.check("a host", keys.HOST, [host])
    ssh, *words = connection.words(replicas.Pairing("south", "north", "/r"), host, 60)
    settings = subprocess.check_output([ssh, "-G", *words], text=True).splitlines()
    assert {f"hostname {name}", f"port {port}"} <= {*settings}


def test_another_folder_would_hide_the_replicas(machines, tmp_path):
    pair(machines)
    assert pair(machines, "--folder", f"{tmp_path}/other")[0] == 1
    assert machines.context.vmha("site", "forget", "--site", "south", "--yes")[0] == 0
    assert pair(machines, "--folder", f"{tmp_path}/other")[0] == 0


def test_a_guest_that_was_taken_over_is_not_forgotten_unasked(tmp_path, monkeypatch):
    case = guest_forgotten(tmp_path, monkeypatch)
    context, paired = case.context, replicas.pairing("north")
    store.promote(paired.place(UUID))
    taken = Holding(Ownership("south", 2, "north"), True)
    Owners(context, paired).change(["db1"], lambda *_: taken)
    monkeypatch.setattr(connection, "words", lambda *_: ["false"])
    context.vmha("site", "forget", "--site", "north", "--yes", "--force")
    context.vmha(*case.words)
    assert context.codes("refusal") == ["shared", "unconfirmed"]
    assert context.vmha(*case.words, "--force")[0] == 0
    assert (paired.place(UUID) / "vda.qcow2").exists()
