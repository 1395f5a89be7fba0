"""One script under Debian's User-mode Linux, which has VLANs and bonds.

The host's kernel may lack them. The script is the first process, on a throw-away
overlay of some root. The machine has no network to its host.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from lab.checkout.builds import ROOT
from lab.commands import run
from lab.images import root
from lab.progress import Progress

from .disk import KERNEL_SUITE
from .usermode import TOGETHER, build_preloaded

LIMIT_S = 1200
BOOT = r"""
cd "$1"
mkdir work
mount -t tmpfs work work
mkdir work/upper work/scratch work/root
mount -t overlay overlay \
    -o "lowerdir=$2,upperdir=work/upper,workdir=work/scratch" work/root
cp init script work/root
cp registers.so work
mkdir -p "work/root$4" work/root/lib/modules
mount --bind -o ro "$4" "work/root$4"
mount --bind -o ro "$3/usr/lib/uml/modules" work/root/lib/modules
mount --rbind /dev "$3/dev"
mount -t proc proc "$3/proc"
mount --rbind work "$3/mnt"
TMPDIR=/mnt chroot "$3" env LD_PRELOAD=/mnt/registers.so \
    linux.uml mem=1500M noreboot uml_dir=/mnt quiet lsm=yama \
    rootfstype=hostfs hostfs=/mnt/root rw init=/init con=null con0=null,fd:1 2>&1 |
    tee console
"""
INIT = """\
#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t tmpfs -o mode=755 run /run
mountpoint -q /dev || mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts pts /dev/pts
ln -s /proc/self/fd /dev/fd
ip link set lo up
bash -e /script
echo "the script has ended with $?."
sleep 1
"""


def passes(
    script: str, layers: Sequence[Path], folder: Path, progress: Progress
) -> None:
    """Run a script to its first failure, and assert that there was none."""
    kernel = root.base(KERNEL_SUITE, progress, wanted=["user-mode-linux"])
    (folder / "script").write_text(script)
    (folder / "init").write_text(INIT)
    (folder / "init").chmod(0o755)
    build_preloaded(folder)
    places = map(str, (folder, ":".join(map(str, layers)), kernel, ROOT))
    done = run([*TOGETHER, "--net", "sh", "-euc", BOOT, "sh", *places], LIMIT_S)
    console = done.stdout.partition("Kernel panic")[0]  # its first process has ended
    assert "the script has ended with 0." in console, console[-5000:]
