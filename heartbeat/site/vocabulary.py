"""The elements, attributes and values that a definition from the other site may have.

Data for ``definition``, which copies nothing else. No value here can name a file,
device, socket or program of the host, except packaged firmware. Sources: libvirt's
schema domaincommon.rng, src/conf/domain_conf.c and src/qemu/qemu_command.c, 9.0 and
11.3. libvirt does not apply its schema at a start, and writes many values as they are
into paths and into QEMU's lists of options. So a value is a WORD unless it is given
another pattern: it has no slash, comma or blank, and begins with no dot or dash.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping
from functools import cache

TEXT = "."
"""Stands for an element's text among its attributes."""
WORD = r"[A-Za-z0-9_][A-Za-z0-9_.+-]*"
KERNELS = "/var/lib/libvirt/boot"
BOOT_FILE = (
    rf"(/usr/share/(OVMF|ovmf|AAVMF|edk2|qemu|qemu-efi-\w+|seabios)|{KERNELS})"
    r"(/\w[\w.+-]*)+"
)
FILE_NAME = r"(?!\.\.?$)[^/\x00-\x1f]+"
PORTS = ("serial", "parallel", "console", "channel")
OWN_END = "pty|null|file|spicevmc|spiceport|qemu-vdagent"
"""The types of a port whose end on the host libvirt or ``definition`` chooses."""

_ANY, _ASCII = r"(?s:.*)", r"[ -~]*"  # libvirt quotes these, or passes them as JSON
_NUMBER, _UUID = r"[+-]?[0-9]+", r"\s*[0-9A-Fa-f][0-9A-Fa-f -]*\s*"
_LINK = r"\w[\w.:@+-]*"  # a name in /sys/class/net, or of a socket in libvirt's folder
_VENDOR = r"[ -+\--~]{1,12}"  # no comma: it is a part of QEMU's -cpu
_VIRTIO = "iommu ats packed page_per_vq"
_PORTS = "|".join(PORTS)
_DEVICES = (
    "disk|controller|interface|input|tpm|video|sound|watchdog|memballoon|rng|panic|hub|"
    f"iommu|memory|redirdev|smartcard|{_PORTS}"
)

# The attributes of each element. In the keys of all tables, (a|b) stands for both.
_MACHINE = {
    "": "type",
    "(name|uuid|genid|title|description|iothreads)": TEXT,
    "(on_poweroff|on_reboot|on_crash|on_lockfailure)": TEXT,
    "(vcpus|iothreadids|features|pm|devices)": "",
    "(memory|currentMemory|maxMemory)": ". unit slots dumpCore",
    "vcpu": ". placement current",
    "vcpus/vcpu": "id enabled hotpluggable order",
    "iothreadids/iothread": "id thread_pool_min thread_pool_max",
    "iothreadids/iothread/poll": "max grow shrink",
    "defaultiothread": "thread_pool_min thread_pool_max",
    "sysinfo": "type",
    "sysinfo/(bios|system|baseBoard|chassis|oemStrings)": "",
    "sysinfo/(bios|system|baseBoard|chassis|oemStrings)/entry": ". name",
    "os": "firmware",
    "os/type": ". arch machine",
    "os/firmware": "",
    "os/firmware/feature": "name enabled",
    "os/loader": ". readonly secure type stateless format",
    "os/nvram": "template templateFormat format",
    "os/(kernel|initrd|cmdline)": TEXT,
    "os/boot": "dev",
    "os/bootmenu": "enable timeout",
    "os/bios": "useserial rebootTimeout",
    "os/smbios": "mode",
    "clock": "offset adjustment timezone basis start",
    "clock/timer": "name track tickpolicy frequency mode present",
    "clock/timer/catchup": "threshold slew limit",
    "pm/suspend-to-(mem|disk)": "enabled",
}
_PROCESSOR = {
    "cpu": "mode match check migratable deprecated_features",
    "cpu/model": ". fallback vendor_id",
    "cpu/vendor": TEXT,
    "cpu/topology": "sockets dies clusters cores threads",
    "cpu/feature": "policy name",
    "cpu/cache": "level mode",
    "cpu/maxphysaddr": "mode bits limit",
    "cpu/(numa|numa/cell/distances|numa/interconnects)": "",
    "cpu/numa/cell": "id cpus memory unit discard",
    "cpu/numa/cell/distances/sibling": "id value",
    "cpu/numa/cell/cache": "level associativity policy",
    "cpu/numa/cell/cache/(size|line)": "value unit",
    "cpu/numa/interconnects/(latency|bandwidth)": "initiator target cache type "
    "value unit",
    "features/(acpi|pae|viridian|privnet|kvm|tcg)": "",
    "features/(hap|pmu|pvspinlock|vmport|smm|vmcoreinfo|ps2|ras|htm|nested-hv|"
    "ccf-assist|kvm/hidden|kvm/hint-dedicated|kvm/poll-control|kvm/pv-ipi)": "state",
    "features/hyperv/(relaxed|vapic|vpindex|runtime|synic|stimer|stimer/direct|"
    "reset|frequencies|reenlightenment|tlbflush|tlbflush/direct|tlbflush/extended|"
    "ipi|evmcs|avic|emsr_bitmap|xmm_input)": "state",
    "features/hyperv": "mode",
    "features/hyperv/spinlocks": "state retries",
    "features/hyperv/vendor_id": "state value",
    "features/kvm/dirty-ring": "state size",
    "features/apic": "eoi",
    "features/ioapic": "driver",
    "features/gic": "version",
    "features/hpt": "resizing",
    "features/msrs": "unknown",
    "features/async-teardown": "enabled",
    "features/(cfpc|sbbc|ibs|aia)": "value",
    "features/(smm/tseg|tcg/tb-cache|hpt/maxpagesize)": ". unit",
}
_STORAGE = {
    "disk": "device model snapshot",
    "disk/driver": "cache error_policy rerror_policy io ioeventfd event_idx discard "
    "copy_on_read detect_zeroes discard_no_unref iothread queues queue_size " + _VIRTIO,
    "disk/driver/metadata_cache/max_size": ". unit",
    "disk/target": "dev bus tray removable rotation_rate",
    "disk/geometry": "cyls heads secs trans",
    "disk/blockio": "logical_block_size physical_block_size discard_granularity",
    "disk/(readonly|iotune|driver/metadata_cache)": "",
    "disk/(serial|wwn|vendor|product)": TEXT,
    "disk/iotune/(group_name|size_iops_sec)": TEXT,
    "disk/iotune/(total|read|write)_(bytes|iops)_sec(|_max|_max_length)": TEXT,
    "controller": "type index model ports vectors",
    "controller/driver": f"queues cmd_per_lun max_sectors ioeventfd iothread {_VIRTIO}",
    "controller/model": "name",
    "controller/master": "startport",
    "controller/target": "chassisNr chassis port busNr index hotplug memReserve",
    "controller/target/node": TEXT,
    "controller/pcihole64": ". unit",
    "(disk|controller)/driver/iothreads": "",
    "(disk|controller)/driver/iothreads/iothread": "id",
    "(disk|controller)/driver/iothreads/iothread/queue": "id",
}
_NETWORK = {
    "interface": "type trustGuestRxFilters",
    "interface/mac": "address type check",
    "interface/source": "bridge network portgroup dev mode",
    "interface/model": "type",
    "interface/driver": "name queues rx_queue_size tx_queue_size txmode ioeventfd "
    "event_idx rss rss_hash_report " + _VIRTIO,
    "interface/driver/(host|guest)": "csum gso tso4 tso6 ecn ufo mrg_rxbuf",
    "interface/vlan": "trunk",
    "interface/vlan/tag": "id nativeMode",
    "interface/virtualport": "type",
    "interface/virtualport/parameters": "managerid typeid typeidversion instanceid "
    "profileid interfaceid",
    "interface/port": "isolated",
    "interface/mtu": "size",
    "interface/link": "state",
    "interface/rom": "enabled bar",
    "interface/teaming": "type persistent",
    "interface/filterref": "filter",
    "interface/filterref/parameter": "name value",
    "interface/(bandwidth|tune|coalesce|coalesce/rx)": "",
    "interface/bandwidth/(inbound|outbound)": "average peak floor burst",
    "interface/tune/sndbuf": TEXT,
    "interface/coalesce/rx/frames": "max",
}
_CONSOLES = {
    f"({_PORTS})": "type",
    f"({_PORTS})/source": "channel",
    f"({_PORTS})/source/clipboard": "copypaste",
    f"({_PORTS})/source/mouse": "mode",
    f"({_PORTS})/target": "type port name",
    f"({_PORTS})/target/model": "name",
    "graphics": "type passwd passwdValidTo connected keymap sharePolicy powerControl",
    "graphics/listen": "type",
    "graphics/(image|jpeg|zlib|playback)": "compression",
    "graphics/(streaming|mouse)": "mode",
    "graphics/clipboard": "copypaste",
    "graphics/filetransfer": "enable",
    "video": "",
    "video/model": "type ram vram vram64 vgamem heads primary",
    "video/model/resolution": "x y",
    "video/driver": f"vgaconf {_VIRTIO}",
    "input": "type bus model",
    "sound": "model multichannel streams",
    "sound/codec": "type",
    "audio": "id type",
    "(sound|graphics)/audio": "id",
    "redirdev": "bus type",
    "redirfilter": "",
    "redirfilter/usbdev": "allow class vendor product version",
    "smartcard": "mode type",
}
_OTHER_DEVICES = {
    "tpm": "model",
    "tpm/backend": "type version",
    "tpm/backend/profile": "name",
    "tpm/backend/active_pcr_banks": "",
    "tpm/backend/active_pcr_banks/(sha1|sha256|sha384|sha512)": "",
    "memory": "model access discard",
    "memory/target": "dynamicMemslots",
    "memory/target/address": "base",
    "memory/target/(size|node|block|requested|current)": ". unit",
    "memballoon": "model autodeflate freePageReporting",
    "memballoon/stats": "period",
    "(rng|panic|iommu)": "model",
    "rng/rate": "bytes period",
    "rng/backend": ". model",
    "iommu/driver": "intremap caching_mode eim iotlb aw_bits dma_translation",
    "watchdog": "model action",
    "hub": "type",
    "(input|sound|memballoon|rng)/driver": _VIRTIO,
    "(disk|interface|redirdev)/boot": "order loadparm",
    f"({_DEVICES})/alias": "name",
    f"({_DEVICES})/acpi": "index",
    f"({_DEVICES})/address/zpci": "uid fid",
    f"({_DEVICES})/address": "type domain bus slot function multifunction controller "
    "target unit port reg cssid ssid devno iobase irq base",
}

# These choose what serves a device, so libvirt's defaults are not allowed either.
_KINDS = {
    "@type": "kvm|qemu",
    "sysinfo@type": "smbios",
    "devices/interface@type": "bridge|network|direct",
    f"devices/({_PORTS})@type": OWN_END,
    "devices/channel@type": f"unix|{OWN_END}",
    "devices/channel/target@type": "virtio",
    "devices/graphics@type": "vnc|spice",
    "devices/graphics/listen@type": "none|socket",
    "devices/audio@type": "none|spice",
    "devices/input@type": "mouse|tablet|keyboard",
    "devices/redirdev@type": "spicevmc",
    "devices/smartcard@mode": "passthrough",
    "devices/smartcard@type": "spicevmc",
    "devices/tpm/backend@type": "emulator",
    "devices/memory@model": "dimm|virtio-mem",
    "devices/rng/backend@model": "random|builtin",
}
_VALUES = {
    "name@.": FILE_NAME,
    "(uuid|genid)@.": _UUID,
    "(title|description|os/cmdline)@.": _ANY,
    "sysinfo/(bios|system|baseBoard|chassis|oemStrings)/entry@.": _ANY,
    "os/(loader@.|kernel@.|initrd@.|nvram@template)": BOOT_FILE,
    "os/bios@rebootTimeout": _NUMBER,
    "clock@adjustment": f"reset|{_NUMBER}",
    "clock@timezone": f"{WORD}(/{WORD})*",  # a file below /usr/share/zoneinfo
    "cpu/model@vendor_id": _VENDOR,
    "cpu/numa/cell@cpus": "[0-9,^ -]+",
    "features/hyperv/vendor_id@value": _VENDOR,
    "devices/disk/serial@.": "[A-Za-z0-9_.+ -]+",
    "devices/disk/(vendor|product|iotune/group_name)@.": _ASCII,
    "devices/controller@index": _NUMBER,
    "devices/interface/mac@address": "[0-9A-Fa-f:]+",
    "devices/interface/source@(bridge|dev)": _LINK,
    "devices/interface/source@(network|portgroup)": FILE_NAME,
    "devices/interface/source@mode": "bridge|vepa|private",
    # QEMU gets any other model as the name of a device.
    "devices/interface/model@type": r"(?i:virtio(-(non-)?transitional)?|e1000[\w-]*|igb"
    r"|rtl8139|vmxnet3|pcnet|ne2k_(pci|isa)|i82\d{3}\w*|tulip|usb-net|spapr-vlan)",
    "devices/interface/driver@name": "qemu|vhost",
    "devices/interface/filterref/parameter@value": "[A-Za-z0-9_.:]+",
    "devices/channel/target@name": _LINK,
    "devices/graphics@passwd": _ANY,
    "devices/graphics@passwdValidTo": "[0-9T:-]+",
    "devices/redirfilter/usbdev@(class|vendor|product|version)": f"-1|{WORD}",
    "devices/tpm/backend/profile@name": _LINK,
    "devices/rng/backend@.": "/dev/u?random",
}


@cache
def elements() -> Mapping[str, str]:
    """Return the attributes of each element, by its path below <domain>."""
    devices = _expanded({**_STORAGE, **_NETWORK, **_CONSOLES, **_OTHER_DEVICES})
    below = {f"devices/{path}": names for path, names in devices.items()}
    return {**_expanded({**_MACHINE, **_PROCESSOR}), **below}


@cache
def kinds() -> Mapping[str, str]:
    """Return the patterns of the attributes that must be there, by PATH@ATTRIBUTE."""
    return _expanded(_KINDS)


@cache
def values() -> Mapping[str, str]:
    """Return the pattern of each value that is no WORD, by PATH@ATTRIBUTE."""
    return {**_expanded(_VALUES), **kinds()}


def _expanded(table: Mapping[str, str]) -> dict[str, str]:
    """Return one entry for each choice of a key; a later entry replaces an earlier."""
    entries = {}
    for key, value in table.items():
        choices = [part.split("|") for part in re.split("[()]", key)]
        for parts in itertools.product(*choices):
            entries["".join(parts)] = value
    return entries
