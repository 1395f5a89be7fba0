"""The script through which libvirt starts QEMU: it adds 8 KiB to a guest's memory.

Without KVM, QEMU 7.2 loses writes of a guest during a migration, and the guest hangs
or crashes afterwards. QEMU clears the dirty bits of 64 pages at once, and the virtual
CPU goes on writing to these pages without setting them again. If the size of the memory
is no multiple of 64 pages, QEMU clears page by page and tells the CPU (its function
``cpu_physical_memory_sync_dirty_bitmap``). A definition cannot ask for such a size:
libvirt rounds it to MiB.
"""

from __future__ import annotations

from pathlib import Path

# libvirt gives the size twice: after -m, and in the first memory backend. A guest with
# a balloon stays as it is: the balloon would report the additional memory to libvirt.
SCRIPT = r"""#!/bin/bash
words=("$@")
backend='^(.*"id":"(pc\.ram|ram-node0)".*"size":)([0-9]+)(.*)'
for i in "${!words[@]}"; do
    [[ ${words[i]} == -m ]] && m=$((i + 1))
    [[ ${words[i]} =~ $backend && $* != *virtio-balloon* ]] || continue
    words[i]=${BASH_REMATCH[1]}$((BASH_REMATCH[3] + 8192))${BASH_REMATCH[4]}
    if [[ ${words[m]} =~ ^size=([0-9]+)(k.*) ]]; then
        words[m]=size=$((BASH_REMATCH[1] + 8))${BASH_REMATCH[2]}
    else
        words[m]=$((words[m] * 1024 + 8))k
    fi
done
exec /usr/bin/qemu-system-x86_64 "${words[@]}"
"""
# Only for a guest: libvirt also starts QEMU to ask for its capabilities.
TRACING = """
[[ $* == *'-name guest='* ]] && words+=(-trace vm_state_notify -D "{traces}/$$")
exec """


def install(folder: Path, traces: str = "") -> None:
    """Put the script into a folder that comes first in libvirtd's PATH.

    In the folder ``traces``, each QEMU notes when its guest runs and stops.
    """
    text = SCRIPT
    if traces:
        text = text.replace("\nexec ", TRACING.format(traces=traces))
    script = folder / "qemu-system-x86_64"
    script.write_text(text)
    script.chmod(0o755)
