"""A node's files with each kind of secret that a cluster has, and a search for them.

Each secret has the word PLANTED. A careless program has also logged those that the node
still has, without saying what they are.
"""

from __future__ import annotations

import base64
import bz2
import gzip
import io
import lzma
import os
import re
import tarfile

CEPH = "AQPLANTED" + "c" * 29 + "=="
AUTHKEY = bytes(range(128, 256))
DIGEST = "0123456789abcdef" * 2
CIB = f"""\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0"
 admin_epoch="0"><configuration><crm_config/><nodes><node id="1" uname="node1"/></nodes>
<resources><primitive id="bmc" class="stonith" type="fence_ipmilan">
<instance_attributes id="i">
<nvpair id="a" name="ip" value="127.0.0.77"/>
<nvpair id="b" value="PLANTED-ipmi" name="password"/>
<nvpair id="c" name="hexadecimal_kg" value="PLANTED-kg"/>
<nvpair id="d" name="community" value="PLANTED-snmp"/>
<nvpair id="e" name="password_file" value="/srv/controller"/>
</instance_attributes></primitive>
<primitive id="db" class="ocf" provider="vmha" type="VirtualMachine">
<meta_attributes id="m">
<nvpair id="f" name="vmha-backup-offsite-file" value="/srv/restic.env"/>
</meta_attributes></primitive></resources><constraints/>
<alerts><alert id="alert" path="/usr/lib/vmha/alert"><instance_attributes id="j">
<nvpair id="g" name="webhook_file" value="/srv/hook"/>
<nvpair id="h" name="mail_login_file" value="/srv/mail"/>
</instance_attributes></alert></alerts></configuration>
<status><node_state id="1" uname="node1"><lrm id="1"><lrm_resources>
<lrm_resource id="bmc" class="stonith" type="fence_ipmilan">
<lrm_rsc_op id="bmc_last_0" op-digest="{DIGEST}"/>
</lrm_resource></lrm_resources></lrm></node_state></status></cib>"""
PRESENT = {
    "var/lib/pacemaker/cib/cib.xml": CIB,
    "srv/controller": "PLANTED-file\n",
    "srv/hook": "https://me:PLANTED_basic@example.org/hooks/PLANTED-webhook-path\n",
    "srv/mail": "vmha\nPLANTED-mail\n",
    "srv/restic.env": "RESTIC_PASSWORD='PLANTED-restic'\n"
    "AWS_SECRET_ACCESS_KEY=PLANTED-s3\n"
    "RESTIC_REPOSITORY=rest:https://me:PLANTED_rest@example.org/\n",
    "etc/pacemaker/bmc-node1": "PLANTED-setup\n",
    "etc/pacemaker/authkey": "PLANTED-remote",
    "etc/booth/authkey": "PLANTED-booth\n",
    "etc/vmha/north.secret": "PLANTED-north\n",
    "etc/vmha/sites/north/key": "PLANTED-site\n",
    "var/lib/pacemaker/lrm/secrets/bmc/passwd": "PLANTED-cibsecret\n",
    "var/lib/vmha/account.json": '{"password": "PLANTED-account"}',
    "etc/drbd.d/vmha-db.res": 'net { shared-secret "PLANTED-drbd"; }\n',
    "etc/nut/upsmon.conf": "MONITOR ups@localhost 1 vmha PLANTED-upsmon primary\n",
    "etc/ups/upsd.users": "[vmha]\npassword = PLANTED-upsd\n",
    "etc/iscsi/iscsid.conf": "node.session.auth.password = PLANTED-chap\n",
    "etc/libvirt/qemu.conf": 'vnc_password = "PLANTED-default"\n',
    "etc/libvirt/secrets/luks.base64": "PLANTED-luks",
    "run/libvirt/qemu/db.xml": "<domstatus><domain><name>db</name><devices>"
    "<graphics type='vnc' passwd='PLANTED-vnc'/></devices></domain></domstatus>",
}
FORMER_CIB = CIB.replace("PLANTED-ipmi", "a &quot;b&quot; PLANTED-older").replace(
    '<nvpair id="a"',
    '<!-- PLANTED-comment --><nvpair id="s" name="password_script" '
    'value="echo PLANTED-script"/><nvpair id="a"',
)
LOG = f"""\
notice: Node node2 state is now lost
info: ++ <nvpair id="x" name="passwd" value="two words PLANTED-added"/>
info: ++ <nvpair value="PLANTED-reversed" name="password" id="x"/>
info: ++ <nvpair id="x" name="password_script" value="echo PLANTED-echo"/>
info: +  /cib/configuration/resources/primitive[@id='bmc']/*/nvpair:  @value=PLANTED-new
info: ++ <recipient id="r" value="tgram://PLANTED-recipient"/>
info: ++ <lrm_rsc_op id="bmc_last_0" op-digest="{DIGEST}"/>
info: Parameters to start action for bmc on node1 changed: hash was {DIGEST} vs. now 0
notice: Invoked: crm_resource -r bmc --set-parameter password -v PLANTED-invoked
warning: Executing: /usr/bin/ipmitool -I lanplus -U me -P PLANTED-ipmitool power off
warning: fence_x --password PLANTED-option
error: https://example.org/a.iso?signature=PLANTED-query
{CEPH} {AUTHKEY.hex()}
"""
LOG += " ".join(re.findall(r"PLANTED[\w-]+", " ".join(PRESENT.values()))) + "\n"
FILES = {
    **PRESENT,
    "var/log/pacemaker/pacemaker.log": LOG,
    "var/log/pacemaker/pacemaker.log.1.gz": gzip.compress(LOG.encode()),
    "var/log/corosync/corosync.log": gzip.compress(LOG.encode()),
    "var/lib/pacemaker/pengine/pe-input-1.bz2": bz2.compress(FORMER_CIB.encode()),
    "var/lib/pacemaker/pengine/pe-input-2.bz2": bz2.compress(b"<cib a='PLANTED-torn"),
    "var/log/libvirt/qemu/db.log": "2027-01-02: starting up libvirt version: 9.0.0\n"
    '-object \'{"qom-type":"secret","id":"s","data":"PLANTED-qemu"}\' \\\n'
    "-fw_cfg name=opt/config,string=PLANTED-firmware \\\n",
    "var/log/libvirt/qemu/db-serial0.log": "root:PLANTED-console\n",
    "run/libvirt/lxc/box.xml": "<domain><description>PLANTED-note</description>"
    "<os><initenv name='A'>PLANTED-environment</initenv></os></domain>",
    "etc/corosync/authkey": AUTHKEY,
    "etc/corosync/corosync.conf": "totem {\n    token: 3000\n}\n",
    "etc/corosync/qdevice/net/nssdb/pwdfile.txt": "PLANTED-witness",
    "etc/ceph/ceph.client.libvirt.keyring": f"[client.libvirt]\nkey = {CEPH}\n",
    "etc/fstab": "//nas/a /a cifs noauto,user=me,pass=PLANTED-smb 0 0\n",
    "etc/pki/libvirt/private/serverkey.pem": "PLANTED-tls",
    "root/.ssh/id_ed25519": "PLANTED-ssh",
    "var/lib/pcsd/known-hosts": "PLANTED-pcsd",
    "var/lib/libvirt/swtpm/1/tpm2/tpm2-00.permall": "PLANTED-tpm",
    "var/lib/vmha/tasks/1.json": "PLANTED-task",
    "var/lib/vmha/undo/1.xml": FORMER_CIB,
    "srv/guests/db-seed.iso": "PLANTED-user-data",
}
UNPACK = {b"\x1f\x8b": gzip, b"BZh": bz2, b"\xfd7zXZ": lzma}


def plant(root):
    for name, content in FILES.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        path.chmod(0o600)


def unpacked(content, name=""):
    """Return the content of each file by its path, however deeply it is packed."""
    for magic, module in UNPACK.items():
        if content.startswith(magic):
            return unpacked(module.decompress(content), name)
    if content[257:262] != b"ustar":
        return {name: content}
    files = {}
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            inner = os.path.join(name, member.name.partition("/")[2])
            files |= unpacked(archive.extractfile(member).read(), inner)
    return files


def leaks(files):
    """Return each secret that is in the files, with its path."""
    keys = (AUTHKEY, AUTHKEY.hex().encode(), base64.b64encode(AUTHKEY), DIGEST.encode())
    pattern = b"|".join([rb"PLANTED[\w-]*", *map(re.escape, keys)])
    return {(path, s) for path in files for s in re.findall(pattern, files[path])}
