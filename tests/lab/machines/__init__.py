"""Whole Debian machines under QEMU's emulation, each with its own kernel.

In them /dev/kvm, AppArmor, cgroup v2, systemd, NFS, DRBD, DLM, GFS2, softdog and Xen
are real. They show what works, never how fast.

disk       the system disk, built once and kept in the cache
room       the network, the BMCs and the machines; all of it ends with the test run
machine    one machine: its hardware, its power switch (the script ``power``), its shell
usermode   a machine that needs no emulation, has no KVM, and keeps real time
cluster    Corosync and Pacemaker on machines, and the documentation typed into them
array      a LUN over iSCSI, with two paths
storages   a user-mode pair with shared LVM, mirrors and a shared folder
guest      the guest ``web`` there, and what every storage must do for it
"""
