<domain type="qemu">
  <name>controllers</name>
  <uuid>72af9b39-6d74-4ea4-b3c3-a3e87bf46586</uuid>
  <metadata>
    <libosinfo:libosinfo xmlns:libosinfo="http://libosinfo.example/xmlns/libvirt/domain/1.0">
      <libosinfo:os id="http://redhat.example/rhel/6.10"/>
    </libosinfo:libosinfo>
  </metadata>
  <iothreads>2</iothreads>
  <memory>131072</memory>
  <currentMemory>131072</currentMemory>
  <vcpu>2</vcpu>
  <os>
    <type arch="x86_64" machine="pc">hvm</type>
    <boot dev="hd"/>
  </os>
  <features>
    <acpi/>
    <apic/>
  </features>
  <cpu>
    <topology sockets="1" dies="1" cores="2" threads="1"/>
  </cpu>
  <clock offset="timezone" timezone="Europe/Paris">
    <timer name="rtc" tickpolicy="catchup"/>
    <timer name="pit" tickpolicy="delay"/>
    <timer name="hpet" present="no"/>
  </clock>
  <pm>
    <suspend-to-mem enabled="no"/>
    <suspend-to-disk enabled="no"/>
  </pm>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type="file" device="disk">
      <driver name="qemu" type="qcow2" discard="unmap"/>
      <source file="/var/lib/libvirt/images/a.qcow2"/>
      <target dev="sda" bus="scsi"/>
      <serial>S-1</serial>
      <wwn>5000c50015ea71ac</wwn>
      <iotune>
        <total_iops_sec>900</total_iops_sec>
      </iotune>
    </disk>
    <controller type="scsi" model="virtio-scsi"/>
    <controller type="scsi" model="lsilogic"/>
    <controller type="sata"/>
    <controller type="usb" model="ich9-ehci1"/>
    <controller type="usb" model="ich9-uhci1">
      <master startport="0"/>
    </controller>
    <controller type="usb" model="ich9-uhci2">
      <master startport="2"/>
    </controller>
    <controller type="usb" model="ich9-uhci3">
      <master startport="4"/>
    </controller>
    <controller type="virtio-serial"/>
    <controller type="ccid"/>
    <controller type="pci" model="pci-root"/>
    <controller type="pci" model="pci-bridge"/>
    <interface type="bridge">
      <source bridge="lan8"/>
      <mac address="52:54:00:b6:94:06"/>
      <model type="virtio"/>
    </interface>
    <interface type="bridge">
      <source bridge="lan8"/>
      <mac address="52:54:00:cd:2f:cf"/>
      <model type="e1000"/>
      <mtu size="1400"/>
      <link state="down"/>
    </interface>
    <parallel type="pty"/>
    <console type="pty"/>
    <channel type="unix">
      <source mode="bind"/>
      <target type="virtio" name="org.qemu.guest_agent.0"/>
    </channel>
    <input type="tablet" bus="usb"/>
    <graphics type="vnc">
      <listen type="none"/>
    </graphics>
    <sound model="ac97"/>
    <video>
      <model type="vga"/>
    </video>
    <watchdog model="i6300esb" action="reset"/>
    <panic model="isa"/>
  </devices>
</domain>
