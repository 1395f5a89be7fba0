# vmha for the RHEL 9 family: the same split and the same files as Debian's packages,
# because packaging/layout lays out both. Built by packaging/build-rpm.
#
# novnc and python3-rich come from EPEL, pacemaker and pcs from the
# HighAvailability repository, everything else from BaseOS and AppStream.
#
# SELinux: nothing is labelled here. Agents below /usr/lib/ocf are bin_t as everybody's,
# and run in the domain that Pacemaker starts them in. What they need beyond
# ocf:heartbeat:VirtualDomain's and fence_ipmilan's needs is: to read /proc of the
# emulators, and files below /run/vmha. See docs/how-to/rhel.md for how to look for a denial.

%{!?vmha_version: %global vmha_version 0}
%{!?novnc_version: %global novnc_version 0}
%{!?python3_sitelib: %global python3_sitelib /usr/lib/python3.9/site-packages}
%{!?_unitdir: %global _unitdir /usr/lib/systemd/system}
%{!?_tmpfilesdir: %global _tmpfilesdir /usr/lib/tmpfiles.d}
%global ocf_folder /usr/lib/ocf/resource.d/vmha
%global parts /usr/lib/vmha/parts
# Byte code belongs to the tree that runs, and is made there by assemble.
%global __brp_python_bytecompile %{nil}
%global __brp_compress %{nil}
%global __brp_mangle_shebangs %{nil}
%global debug_package %{nil}

Name:           vmha
Version:        %{vmha_version}
Release:        1%{?dist}
Summary:        Highly available virtual machines on Pacemaker and Corosync
# The site contains the theme mkdocs-material: see html/assets/copyright.txt.
License:        Apache-2.0%{?site_folder: AND MIT}
Source0:        vmha-%{version}.tar.gz
BuildArch:      noarch
BuildRequires:  novnc, python3 >= 3.9
Requires:       vmha-agents = %{version}-%{release}
Requires:       vmha-cluster = %{version}-%{release}
Requires:       vmha-fence = %{version}-%{release}
# libvirt-daemon-kvm only recommends virsh, and brings no default network.
Requires:       libvirt-client
Recommends:     (libvirt-daemon-config-network if libvirt-daemon-driver-qemu)
Recommends:     (corosync or pacemaker-remote), (pacemaker or pacemaker-remote), pcs
Suggests:       vmha-cockpit

%description
Pacemaker decides where a virtual machine runs; vmha supplies what it needs to
carry the decision out and to be sure of the result: resource agents for
libvirt's guests, fence agents for IPMI and Redfish, and a command that plans,
configures and checks the cluster.

This package has the documentation, and installs all parts on a node.

%package common
Summary:        Highly available virtual machines - what all agents share
License:        Apache-2.0
Requires:       python3 >= 3.9

%description common
What vmha's resource agents, its fence agents and its command share:
parameters, metadata, deadlines, logging. It makes an upgrade one step for the
agents that run meanwhile.

%package agents
Summary:        Highly available virtual machines - resource agents
License:        Apache-2.0
Requires:       vmha-common = %{version}-%{release}
Requires:       python3-libvirt, python3-lxml
Recommends:     (pacemaker or pacemaker-remote)

%description agents
Resource agents for Pacemaker, which work through libvirt:
ocf:vmha:VirtualMachine starts, stops, monitors and live-migrates guests, with
the parameter names of ocf:heartbeat:VirtualDomain. ocf:vmha:GuestWatch reports
a dead guest at once. ocf:vmha:NodeHealth lets live guests leave a node before
it fails. ocf:vmha:StorageGuard moves guests off a node that has lost its
storage. ocf:vmha:NodeCapacity advertises what each node has room for.
ocf:vmha:Mirror brings up the DRBD mirrors of guests.
ocf:vmha:VolumeGroup activates their volumes on a shared LUN.

%package lockstep
Summary:        Highly available virtual machines - lockstep (experimental)
License:        Apache-2.0
Requires:       vmha-agents = %{version}-%{release}
Requires:       qemu-img

%description lockstep
ocf:vmha:LockstepMachine keeps a running secondary of a guest on another node.
If the guest's node dies, the secondary takes over with its memory and its
connections. It is experimental, and needs KVM and a QEMU with COLO.
The QEMU of the RHEL 9 family is built without COLO.

%package fence
Summary:        Highly available virtual machines - fence agents
License:        Apache-2.0
Requires:       vmha-common = %{version}-%{release}
Requires:       python3-pyghmi
Recommends:     openssh-clients, (pacemaker or pacemaker-remote)

%description fence
Fence agents for Pacemaker, without libvirt: fence_vmha_ipmi for IPMI 2.0 and
fence_vmha_redfish for Redfish, with the parameter names of fence_ipmilan and
fence_redfish. Both report a node as off only after its controller said so
twice in a row. fence_vmha_guest is for clusters inside guests.

%package cluster
Summary:        Highly available virtual machines - the command vmha
License:        Apache-2.0
Requires:       vmha-common = %{version}-%{release}
Requires:       diffutils, pacemaker-cli, python3-jsonschema, python3-lxml, python3-pyyaml
Requires:       python3-libnbd >= 1.14
Recommends:     iproute, iputils, nftables, python3-jinja2, python3-rich, qemu-img
Suggests:       corosync, pacemaker, pcs, restic, vmha-agents, vmha-fence
Recommends:     rrdtool, xorriso
Suggests:       guestfs-tools, virt-v2v, nut-client, booth-site
Suggests:       python3-libguestfs
Recommends:     tar
Suggests:       sos, zstd

%description cluster
The command of the cluster side: vmha reads one file that says which nodes and
guests there are, plans their places, and configures and checks the cluster. A
workstation that plans, renders and checks saved configurations needs nothing
else of vmha, and no libvirt.

%package cockpit
Summary:        Highly available virtual machines - the web page
License:        Apache-2.0 AND MPL-2.0 AND BSD-2-Clause AND MIT AND Zlib
Requires:       vmha-cluster = %{version}-%{release}
# Not Recommends: installing all of vmha's packages must not bring a login service.
Suggests:       cockpit, sudo
Provides:       bundled(novnc) = %{novnc_version}
%if 0%{?xterm_version:1}
Provides:       bundled(npm(xterm)) = %{xterm_version}
%endif

%description cockpit
The page "Cluster" in Cockpit shows what happens if a node fails, and manages
guests and nodes through the command vmha. It shows a guest's screen with its
own copy of noVNC.

This package starts nothing and opens no port. Install cockpit to use it.

%prep
%setup -q -n vmha-%{version}

%build
/usr/bin/python3 -I packaging/write-manual build/manual

%install
for name in vmha vmha-common vmha-agents vmha-fence vmha-cluster vmha-cockpit \
    vmha-lockstep; do
    /usr/bin/python3 -I packaging/layout $name %{buildroot} \
        --library %{python3_sitelib} --manual build/manual
done
find %{buildroot}%{_mandir} -type f -exec gzip -9n {} +

# With the transaction at its end, when all packages are unpacked and the former ones
# are gone, the modules are taken into use in one step. Until then the former ones run.
%posttrans common
/usr/lib/vmha/assemble

%posttrans agents
/usr/lib/vmha/assemble

%posttrans lockstep
/usr/lib/vmha/assemble

%posttrans fence
/usr/lib/vmha/assemble

%posttrans cluster
/usr/lib/vmha/assemble
systemctl try-restart vmha-ups.service >/dev/null 2>&1 || :
# Pacemaker starts them with itself. Where it runs already, they are (re)started now.
if systemctl --quiet is-active pacemaker 2>/dev/null; then
    systemctl restart vmha-alerts.service vmha-ledger.timer vmha-backup.timer \
        vmha-offsite.timer vmha-snapshots.timer vmha-recover.timer vmha-clock.timer \
        vmha-restore-drill.timer vmha-mirror-verify.timer vmha-load.timer \
        >/dev/null 2>&1 || :
elif systemctl --quiet is-active pacemaker_remote 2>/dev/null; then
    systemctl restart vmha-ledger.timer vmha-backup.timer vmha-offsite.timer \
        vmha-snapshots.timer vmha-restore-drill.timer vmha-clock.timer \
        vmha-load.timer >/dev/null 2>&1 || :
fi

%post agents
systemd-tmpfiles --create vmha.conf >/dev/null 2>&1 || :
systemctl daemon-reload >/dev/null 2>&1 || :

%post cluster
systemd-tmpfiles --create vmha-alerts.conf >/dev/null 2>&1 || :
systemctl daemon-reload >/dev/null 2>&1 || :

# Without the agents Pacemaker could neither stop its guests nor fence their nodes.
%preun agents
if [ $1 -eq 0 ]; then /usr/lib/vmha/in-use agents || exit 1; fi

%preun lockstep
if [ $1 -eq 0 ]; then /usr/lib/vmha/in-use lockstep || exit 1; fi

%preun fence
if [ $1 -eq 0 ]; then /usr/lib/vmha/in-use fence || exit 1; fi

%preun cluster
if [ $1 -eq 0 ]; then
    systemctl disable --now vmha-balance.timer vmha-power.timer vmha-ups.service \
        vmha-replica.timer vmha-site-agree.timer \
        >/dev/null 2>&1 || :
    systemctl stop vmha-alerts.service vmha-ledger.timer vmha-backup.timer \
        vmha-offsite.timer vmha-snapshots.timer vmha-ledger.service \
        vmha-restore-drill.timer vmha-restore-drill.service \
        vmha-mirror-verify.timer vmha-mirror-verify.service \
        vmha-recover.timer vmha-recover.service \
        vmha-clock.timer vmha-clock.service vmha-load.timer vmha-load.service \
        vmha-backup.service vmha-offsite.service vmha-snapshots.service \
        vmha-verify.service vmha-replica.service vmha-site-agree.service \
        >/dev/null 2>&1 || :
fi

%preun common
if [ $1 -eq 0 ]; then /usr/lib/vmha/assemble --remove; fi

%postun agents
if [ $1 -eq 0 ] && [ -x /usr/lib/vmha/assemble ]; then /usr/lib/vmha/assemble; fi

%postun lockstep
if [ $1 -eq 0 ] && [ -x /usr/lib/vmha/assemble ]; then /usr/lib/vmha/assemble; fi

%postun fence
if [ $1 -eq 0 ] && [ -x /usr/lib/vmha/assemble ]; then /usr/lib/vmha/assemble; fi

%postun cluster
if [ $1 -eq 0 ]; then
    rm -f /var/lib/node_exporter/textfile_collector/vmha.prom
    [ ! -x /usr/lib/vmha/assemble ] || /usr/lib/vmha/assemble
fi

%files
%license LICENSE
%doc README.md CHANGELOG.md docs %{?site_folder}

%files common
%license LICENSE
%dir /usr/lib/vmha
%dir %{parts}
/usr/lib/vmha/assemble
/usr/lib/vmha/in-use
%{parts}/vmha-common
%dir /var/log/vmha
%{python3_sitelib}/vmha.py

%files agents
%license LICENSE
%dir %{ocf_folder}
%{ocf_folder}/GuestWatch
%{ocf_folder}/Mirror
%{ocf_folder}/NodeCapacity
%{ocf_folder}/NodeHealth
%{ocf_folder}/StorageGuard
%{ocf_folder}/VirtualMachine
%{ocf_folder}/VolumeGroup
%{parts}/vmha-agents
%dir %{_unitdir}/pacemaker.service.d
%{_unitdir}/pacemaker.service.d/vmha.conf
%dir %{_unitdir}/pacemaker_remote.service.d
%{_unitdir}/pacemaker_remote.service.d/vmha.conf
/usr/lib/vmha/stop-remote
%{_tmpfilesdir}/vmha.conf
%dir /etc/needrestart
%dir /etc/needrestart/conf.d
%config(noreplace) /etc/needrestart/conf.d/vmha.conf
%{_mandir}/man7/ocf_vmha_*.7*
%exclude %{_mandir}/man7/ocf_vmha_LockstepMachine.7*

%files lockstep
%license LICENSE
%{ocf_folder}/LockstepMachine
%{parts}/vmha-lockstep
%{_mandir}/man7/ocf_vmha_LockstepMachine.7*

%files fence
%license LICENSE
%{_sbindir}/fence_vmha_guest
%{_sbindir}/fence_vmha_ipmi
%{_sbindir}/fence_vmha_redfish
%{parts}/vmha-fence
%{_mandir}/man8/fence_vmha_*.8*
%{_datadir}/bash-completion/completions/fence_vmha_*

%files cluster
%license LICENSE
%{_sbindir}/vmha
%{parts}/vmha-cluster
/usr/lib/vmha/alert
%{_unitdir}/vmha-alerts.service
%{_unitdir}/vmha-boot.service
%{_unitdir}/vmha-ups.service
%{_unitdir}/vmha-balance.service
%{_unitdir}/vmha-balance.timer
%{_unitdir}/vmha-clock.service
%{_unitdir}/vmha-clock.timer
%{_unitdir}/vmha-ledger.service
%{_unitdir}/vmha-ledger.timer
%{_unitdir}/vmha-load.service
%{_unitdir}/vmha-load.timer
%{_unitdir}/vmha-verify.service
%{_unitdir}/vmha-backup.service
%{_unitdir}/vmha-backup.timer
%{_unitdir}/vmha-power.service
%{_unitdir}/vmha-power.timer
%{_unitdir}/vmha-replica.timer
%{_unitdir}/vmha-replica.service
%{_unitdir}/vmha-site-agree.timer
%{_unitdir}/vmha-site-agree.service
%{_unitdir}/vmha-offsite.service
%{_unitdir}/vmha-offsite.timer
%{_unitdir}/vmha-restore-drill.service
%{_unitdir}/vmha-restore-drill.timer
%{_unitdir}/vmha-mirror-verify.service
%{_unitdir}/vmha-mirror-verify.timer
%{_unitdir}/vmha-recover.service
%{_unitdir}/vmha-recover.timer
%{_unitdir}/vmha-snapshots.service
%{_unitdir}/vmha-snapshots.timer
%dir %{_unitdir}/pacemaker.service.d
%{_unitdir}/pacemaker.service.d/vmha-cluster.conf
%dir %{_unitdir}/pacemaker_remote.service.d
%{_unitdir}/pacemaker_remote.service.d/vmha-cluster.conf
%{_tmpfilesdir}/vmha-alerts.conf
%{_datadir}/vmha
%{_mandir}/man[58]/vmha*
%{_datadir}/bash-completion/completions/vmha

%files cockpit
%license LICENSE
%dir %{_datadir}/cockpit
%{_datadir}/cockpit/vmha

%changelog
* Sat Jan 02 2027 The vmha developers <vmha@example.org> - %{version}-1
- See CHANGELOG.md.
