<domain type="qemu">
  <name>windows</name>
  <uuid>4d7165b6-aa22-4cf7-8f59-39acfa5335ce</uuid>
  <metadata>
    <libosinfo:libosinfo xmlns:libosinfo="http://libosinfo.example/xmlns/libvirt/domain/1.0">
      <libosinfo:os id="http://microsoft.example/win/11"/>
    </libosinfo:libosinfo>
  </metadata>
  <memory>131072</memory>
  <currentMemory>131072</currentMemory>
  <vcpu>4</vcpu>
  <sysinfo type="smbios">
    <system>
      <entry name="manufacturer">Acme</entry>
    </system>
    <oemStrings>
      <entry>path/a:b</entry>
    </oemStrings>
  </sysinfo>
  <os firmware="efi">
    <type arch="x86_64" machine="q35">hvm</type>
    <boot dev="hd"/>
    <smbios mode="sysinfo"/>
  </os>
  <features>
    <acpi/>
    <apic/>
    <hyperv>
      <vapic state="on"/>
      <relaxed state="on"/>
      <spinlocks state="on" retries="8191"/>
      <synic state="on"/>
      <vpindex state="on"/>
      <vendor_id state="on" value="KVMKVMKVM"/>
    </hyperv>
  </features>
  <clock offset="localtime">
    <timer name="hypervclock" present="yes"/>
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
      <target dev="sda" bus="sata"/>
    </disk>
    <controller type="usb" model="qemu-xhci" ports="15"/>
    <controller type="pci" model="pcie-root"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <controller type="pci" model="pcie-root-port"/>
    <interface type="bridge">
      <source bridge="lan8"/>
      <mac address="52:54:00:7f:95:ec"/>
      <model type="e1000e"/>
    </interface>
    <console type="pty"/>
    <input type="tablet" bus="usb"/>
    <tpm model="tpm-crb">
      <backend type="emulator"/>
    </tpm>
    <graphics type="vnc" port="-1" passwd="secret"/>
    <video>
      <model type="bochs"/>
    </video>
  </devices>
</domain>
