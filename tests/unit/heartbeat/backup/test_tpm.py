"""The state of a TPM is restored with the disks."""

import pytest
from unit.heartbeat.backup.test_restoring import Cluster, copy, paths, restore_of

from vmha.agents.domainxml import firmware

__all__ = ["copy", "paths"]


@pytest.mark.parametrize(
    ("backend", "started_with"),
    [
        ("persistent_state='yes'>", {"then"}),
        (">", {"then"}),  # the agent keeps it too
        ("persistent_state='no'>", {"then", "now"}),
    ],
)
def test_the_state_of_the_tpm_goes_and_returns_with_the_disks(
    tmp_path, paths, copy, monkeypatch, backend, started_with
):
    monkeypatch.setattr(firmware, "TPM_FOLDER", str(tmp_path))
    uuid = "7b2f1c8e-6f1d-4a43-9b39-1f6d0b0c0001"
    for folder, text in (("copies/c1/tpm", "then"), (uuid, "now")):
        state = tmp_path / folder / "tpm2/tpm2-00.permall"
        state.parent.mkdir(parents=True)
        state.write_text(text)
    tpm = f"<tpm><backend type='emulator' {backend}</backend></tpm>"
    change = ("<devices>", f"<uuid>{uuid}</uuid><devices>{tpm}")
    cluster = Cluster([*paths, state])
    restore_of(cluster, copy, tmp_path, change).restore(copy)
    restore_of(cluster, copy, tmp_path).revert()
    assert cluster.started_with == [started_with, {"now"}]
