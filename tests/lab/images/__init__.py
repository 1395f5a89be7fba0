"""What the nodes and the guests boot, built once and kept in the machine's cache.

guest      the tiny guest, with ``initramfs``, which builds it; also runs without a lab
counter    the same guest without Linux, for the many tests that need no more
server     the same guest with Debian's programs and a network
emulator   how libvirt starts QEMU, so that a migration loses none of a guest's writes
luks       encrypted disk images
root       the nodes' Debian, with ``sources``: where its packages come from
cache      where all of it is kept, and how it is written and removed

Called by ``embedded``, by ``hosts`` (the guest) and by tests/packages (the root).
"""
