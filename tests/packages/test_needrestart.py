"""vmha's file for needrestart, evaluated by Perl as needrestart 3.6 does it."""

from lab.commands import run
from packages.conftest import ROOT

RESTARTED = """
our %nrconf = (override_rc => {qr(^libvirt) => 0});
defined(do(shift)) or die "$@$!";
my %overrides = %{$nrconf{override_rc}};
for my $unit (@ARGV) {
    print "$unit " unless grep { $unit =~ /$_/ && !$overrides{$_} } keys %overrides;
}
"""
UNITS = (
    "corosync corosync-qdevice pacemaker pacemaker_remote sbd dlm lvmlockd sanlock "
    "wdmd booth@booth vmha-backup vmha-task-1 libvirtd ssh pcsd"
)


def test_only_services_that_no_guest_depends_on_are_restarted():
    file = ROOT / "packaging/installed/needrestart.conf"
    units = [f"{name}.service" for name in UNITS.split()]
    restarted = run(["perl", "-e", RESTARTED, str(file), *units], 60).stdout
    assert restarted.split() == ["ssh.service", "pcsd.service"]
