"""Parameters about start and stop."""

from __future__ import annotations

from vmha.agents.protocol.parameters import BOOLEAN, SELECT, STRING, Parameter
from vmha.agents.vm.declared.checks import SHUTDOWN_MODES, shutdown_methods

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "force_stop",
        BOOLEAN,
        "Destroy the guest instead of shutting it down",
        "Stops the guest by cutting its power at once, without a shutdown. Its file "
        "systems have to recover at the next start.",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "shutdown_mode",
        STRING,
        "Methods to shut the guest down",
        "One or more methods, in the order of their use, separated by commas: "
        + ", ".join(SHUTDOWN_MODES)
        + ". If a method fails or the guest does not react, the next one is used. "
        "Default: the hypervisor's own. A guest that does not shut down in time is "
        "destroyed, within the stop timeout.",
        reloadable=True,
        check=shutdown_methods,
    ),
    Parameter(
        "start_resources",
        BOOLEAN,
        "Start the networks and storage pools that the guest uses",
        "Starts inactive virtual networks and storage pools that the guest's "
        "definition names: before the guest starts, and on the target before a "
        "migration. They are never stopped.",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "panic_device",
        SELECT,
        "Whether a start adds a panic device",
        "Without a panic device, a guest whose kernel has panicked counts as running. "
        "defined: the guest has the devices of its definition. add: from its next "
        "start on, a guest without one gets pvpanic, and on_crash=preserve instead of "
        "destroy; its stored definition is not changed. That needs an x86 guest of "
        "QEMU with ACPI, without a TPM, and with a machine type of QEMU 5.2 or later.",
        choices=("defined", "add"),
        default="defined",
        reloadable=True,
    ),
    Parameter(
        "autostart",
        SELECT,
        "What to do if libvirt would start the guest at boot",
        "libvirt starts a persistent guest that is marked autostart when the node "
        "boots, without the cluster, and the guest may then run twice. clear: start "
        "and migration remove the mark. refuse: they fail until an administrator "
        "removes it (virsh autostart --disable).",
        choices=("clear", "refuse"),
        default="clear",
        reloadable=True,
    ),
    Parameter(
        "leftover_definition",
        SELECT,
        "Keep or remove a leftover definition of a guest given by config",
        "A guest given by config needs no definition in libvirt. If one exists (virsh "
        "define, virt-manager), it is kept, or undefined after the guest is proven "
        "stopped. It is never undefined if config lies in libvirt's own folder, "
        "because libvirt would delete the file, or if the guest has a saved memory "
        "image or a snapshot.",
        choices=("keep", "undefine"),
        default="keep",
        reloadable=True,
    ),
    Parameter(
        "nvram",
        SELECT,
        "Keep or remove UEFI variables when a definition is undefined",
        "Only with leftover_definition=undefine: the guest's UEFI variable store is "
        "kept, or removed with the definition. On a mirror it is always kept.",
        choices=("keep", "remove"),
        default="keep",
        reloadable=True,
    ),
    Parameter(
        "tpm_state",
        SELECT,
        "Keep or remove TPM state when a definition is undefined",
        "Only with leftover_definition=undefine: the state of the guest's emulated "
        "TPM is kept, or removed with the definition.",
        choices=("keep", "remove"),
        default="keep",
        reloadable=True,
    ),
    Parameter(
        "peer_unknown",
        SELECT,
        "What to do if another node does not answer before a start",
        "Before a start, the libvirt of every other online node is asked whether this "
        "guest (by UUID) runs there. If it does, the start fails and names the node. "
        "A node that refuses, or does not answer within 15 s, is unknown. start: the "
        "guest is started anyway, so that one dead libvirt does not keep it down. "
        "fail: the node is asked until shortly before the timeout, then the start "
        "fails.",
        choices=("start", "fail"),
        default="start",
        reloadable=True,
    ),
    Parameter(
        "save_config_on_stop",
        BOOLEAN,
        "Write the running definition back to config at stop",
        "When the guest is stopped or migrated and its definition has changed since "
        "it started on the node, the definition is written to config. Devices "
        "attached to the running guest are kept this way. A file with the same "
        "content is not written again. The file is replaced in one step; a failure is "
        "logged and does not affect the stop.",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "sync_config_on_stop",
        BOOLEAN,
        "Send config to the other nodes with csync2 at stop",
        "Like save_config_on_stop; csync2 then sends the written file to the other "
        "nodes.",
        default="false",
        reloadable=True,
    ),
    Parameter(
        "snapshot",
        STRING,
        "Folder for memory images",
        "Not supported. The guest is shut down instead. A memory image that is "
        "resumed after the guest has run elsewhere destroys its file systems; live "
        "migration keeps a guest running through maintenance.",
        deprecated="Not supported; the guest is shut down instead",
        reloadable=True,
    ),
    Parameter(
        "backingfile",
        STRING,
        "Image below a copy-on-write disk",
        "Not supported. Create the overlay once with qemu-img create -b, or give "
        "the disk the element <transient/> in the definition.",
        deprecated="Not supported; create the overlay once with qemu-img create -b",
        reloadable=True,
    ),
    Parameter(
        "stateless",
        BOOLEAN,
        "Make the guest forget its changes",
        "Not supported. Give the disk the element <transient/> in the definition: "
        "libvirt then drops what was written when the guest stops.",
        deprecated="Not supported; give the disk the element <transient/>",
        reloadable=True,
    ),
    Parameter(
        "copyindirs",
        STRING,
        "Folders copied into a new image",
        "Not supported. Prepare the image before the guest is started, with virt- "
        "copy-in or cloud-init, or in a resource ordered before the guest.",
        deprecated="Not supported; prepare the image before the guest is started",
        reloadable=True,
    ),
)
