"""The files of a clone, made as ``vmha clone`` does, in an empty cluster."""

from contextlib import contextmanager, nullcontext
from types import SimpleNamespace

from lab.clusters.context import FakeContext
from lab.clusters.examples import live
from vmha.heartbeat.apply.registration import Registration
from vmha.heartbeat.backup.clone import new_guest
from vmha.heartbeat.operation.runner import Consent
from vmha.heartbeat.storage.folder import FolderStorage


@contextmanager
def attempt(guest):
    """Yield the allocation; a failure takes its files back."""
    context = FakeContext(SimpleNamespace(read=lambda _: live(2, "")), None)
    allocation = new_guest.allocation(guest, FolderStorage())
    with Registration(context, Consent(), guest.name, allocation).attempt(guest.paths):
        yield allocation


def make(guest, checked=None):
    """Give a guest its files."""
    with attempt(guest) as allocation:
        with checked or nullcontext():
            new_guest.write(guest, allocation, print)
        new_guest.publish(guest, allocation)
