"""The throw-away guest of ``vmha acceptance``, in QEMU."""

import subprocess

from lab.waiting import until

from vmha.heartbeat.acceptance import counter


def boot(disk, serial):
    """Let it count, press the power button, and return its lines."""
    serial.write_text("")
    argv = ["qemu-system-x86_64", "-M", "q35", "-nodefaults", "-display", "none"]
    argv += ["-drive", f"file={disk},format=raw,if=virtio", "-monitor", "stdio"]
    argv += ["-serial", f"file:{serial}"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, bufsize=0) as qemu:
        try:
            until(120, lambda: ">" in serial.read_text(), "it does not count")
            qemu.stdin.write(b"system_powerdown\n")
            assert qemu.wait(120) == 0
        finally:
            qemu.kill()
    return serial.read_text().splitlines()


def test_it_counts_on_its_disk_and_obeys_the_power_button(tmp_path):
    disk = tmp_path / "disk"
    disk.write_bytes(counter.image())
    lines = boot(disk, tmp_path / "serial")
    assert lines[0] == "<0 1>"
    assert boot(disk, tmp_path / "serial")[0] == f"<{len(lines)} {len(lines) + 1}>"
