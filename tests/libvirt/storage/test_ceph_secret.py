"""libvirt gets a key of Ceph without virsh, which SELinux confines below Pacemaker."""

from vmha.agents.hypervisor import secret
from vmha.agents.hypervisor.uri import SYSTEM


def store(host, key, uri=SYSTEM):
    script = f"PATH=/nonexistent; key={key}; {secret.storing(uri, 'a <test>')}"
    return host.run("sh", "-c", script, check=False)


def test_a_new_key_replaces_the_old_one(alpha):
    for key in ("b2xk", "AQD/AA=="):
        assert store(alpha, key).stderr == ""
    (line,) = (s for s in alpha.virsh("secret-list").splitlines() if "a <test>" in s)
    uuid = line.split()[0]
    stored = alpha.path(f"/etc/libvirt/secrets/{uuid}.base64").read_text()
    alpha.virsh("secret-undefine", uuid)
    assert stored == "AQD/AA=="


def test_a_libvirt_that_does_not_answer_is_reported_in_one_line(alpha):
    done = store(alpha, "b2xk", f"{SYSTEM}?socket=/nonexistent")
    assert (done.returncode, len(done.stderr.splitlines())) == (1, 1)
