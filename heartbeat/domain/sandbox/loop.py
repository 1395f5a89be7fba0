"""Shows a file as a read-only block device (loop(4)).

Called by ``boot``. libvirt gives a guest's QEMU the device, and so neither the owner
nor the label of the file changes. The kernel removes the device when the last process
closes it, so a killed drill leaves none. ``losetup`` cannot make such a device.
"""

from __future__ import annotations

import errno
import fcntl
import struct
from collections.abc import Iterator
from contextlib import contextmanager

from vmha.agents.protocol.errors import Refused

CONTROL = "/dev/loop-control"
ATTEMPTS = 16
# From linux/loop.h. Of struct loop_config, only fd and info.lo_flags are set.
_GET_FREE, _CONFIGURE = 0x4C82, 0x4C0A
_READ_ONLY, _AUTOCLEAR = 1, 4
_CONFIG = struct.Struct("=I56xI240x")


@contextmanager
def attached(path: str) -> Iterator[str]:
    """Yield the path of a device with a file's content; raises OSError or Refused."""
    with open(path, "rb") as file, open(CONTROL, "rb") as control:
        config = _CONFIG.pack(file.fileno(), _READ_ONLY | _AUTOCLEAR)
        for _ in range(ATTEMPTS):
            with open(f"/dev/loop{fcntl.ioctl(control, _GET_FREE)}", "rb") as device:
                try:
                    fcntl.ioctl(device, _CONFIGURE, config)
                except OSError as error:
                    if error.errno == errno.EBUSY:  # another program was faster
                        continue
                    raise Refused(
                        f"{path} cannot be made a loop device: {error.strerror}"
                    ) from error
                yield device.name
                return
    raise Refused("other programs take every free loop device of this node")
