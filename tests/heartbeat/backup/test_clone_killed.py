"""The next clone of that name removes what a killed one has left, and nothing else."""

import os
from functools import partial

import pytest
from lab.backups.site import BLOCK, blocks, run
from lab.operations.backup import NAME, NOW, THEN, Protected

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api import clone
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.backup.clone import new_guest, newcomer, resource, sysprep
from vmha.heartbeat.cluster import definitions
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import Folder
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.folder import FolderStorage
from vmha.heartbeat.storage.progress import Watch

CLONE = ("clone", "db1", "db2", "--at", NAME, "--force", "--yes")
RESTORE = ("backup", "restore", "db1", "--as", "db2", "--at", NAME, "--force", "--yes")
FILES = ["db2-vda.qcow2", "db2.xml"]


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Protected(tmp_path, monkeypatch)


def kill_after(context, words, owner, name):
    """Run a command in a process that ends without any cleanup after a function."""
    real = getattr(owner, name)

    def last(*arguments, **options):
        real(*arguments, **options)
        os._exit(9)

    if not (pid := os.fork()):
        try:
            setattr(owner, name, last)
            context.vmha(*words)
        finally:
            os._exit(0)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 9


def files(context):
    return sorted(path.name for path in context.folder.glob("*db2*"))


@pytest.mark.parametrize(
    ("words", "step"),
    [
        (CLONE, (images, "copy")),
        (CLONE, (sysprep, "renew")),
        (CLONE, (definitions, "spread")),
        (RESTORE, (definitions, "spread")),
    ],
)
def test_a_killed_clone_can_be_repeated(context, words, step):
    kill_after(context, words, *step)
    code, _, err = context.vmha(*words)
    assert code == 0, err
    assert files(context) == FILES
    assert blocks(context.folder / FILES[0], "qcow2") == (THEN,)


def test_what_a_killed_clone_of_a_release_has_left_is_deleted(context):
    (context.folder / f"{FILES[0]}.vmha-new").write_text("half an image")
    assert context.vmha(*CLONE)[0] == 0
    assert files(context) == FILES


def test_a_guest_that_has_run_keeps_its_files(context):
    kill_after(context, CLONE, Registration, "register")  # and later it was removed
    run("qemu-io", "-c", f"write -P {NOW} 0 {BLOCK}", context.folder / FILES[0])
    definition = (context.folder / FILES[1]).read_text()
    code, _, err = context.vmha(*CLONE)
    assert (code, "exists already" in err) == (2, True)
    assert blocks(context.folder / FILES[0], "qcow2") == (NOW,)
    assert (context.folder / FILES[1]).read_text() == definition


def test_a_guest_that_another_clone_has_just_added_keeps_its_files(context):
    options, wanted = clone.CloneOptions("db2"), clone.BackupChoice(NAME)
    (new,) = clone.clone(context, "db1", wanted, options, Consent()).plan.details
    kill_after(context, CLONE, Registration, "register")
    context.added = resource.added(context.view().document, "db1", new.wanted)
    before = (context.folder / FILES[1]).read_text()
    with pytest.raises(Refused, match="already"):
        newcomer.join(context, Consent(), new)
    assert (context.folder / FILES[1]).read_text() == before


@pytest.mark.parametrize("has_run", [False, True])
def test_the_tree_of_a_container_is_taken_back_only_unchanged(tmp_path, has_run):
    original, archive = tmp_path / "original", str(tmp_path / "root.tar")
    (original / "etc").mkdir(parents=True)
    (original / "etc/hostname").write_text("old")
    trees.pack(str(original), archive, Watch("packing", print))
    tree = tmp_path / "box2-root"
    file, folder = new_guest.File(archive, str(tree), ""), Folder("/", str(tree))
    guest = new_guest.NewGuest("box2", "12", "xml", (file,), (), tmp_path, (folder,))
    killed, later = (new_guest.allocation(guest, FolderStorage()) for _ in range(2))
    new_guest.write(guest, killed, print)
    new_guest.publish(guest, killed, partial(newcomer._renew, True, print))
    assert (tree / "etc/hostname").read_text() == "box2\n"
    undefined = []
    if has_run:
        (tree / "etc/hostname").write_text("its own data")
        with pytest.raises(Refused, match="exists already"):
            later.take_back_earlier(guest.paths, undefined.append)
        assert (tree.exists(), undefined) == (True, [])
    else:
        later.take_back_earlier(guest.paths, undefined.append)
        assert (list(tmp_path.glob("*box2*")), undefined) == ([], ["xml"])
