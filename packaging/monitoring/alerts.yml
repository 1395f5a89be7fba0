# Alert rules for Prometheus. Every node shows the whole cluster, so each rule asks for
# what one of them says. Change the numbers to your needs in a copy.
groups:
  - name: vmha
    rules:
      - alert: VmhaSilent
        expr: time() - vmha_heartbeat_timestamp_seconds > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: vmha has not looked at {{ $labels.instance }} for 5 minutes
          description: "Look there: systemctl status vmha-ledger.timer vmha-ledger.service"

      - alert: VmhaAbsent
        expr: absent(vmha_heartbeat_timestamp_seconds)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No node has metrics of vmha, so no other rule can fire
          description: Check that Prometheus reaches the node exporters, and that they read text files.

      - alert: VmhaPacemakerDown
        expr: vmha_pacemaker{state="running"} == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Pacemaker does not run or does not answer on {{ $labels.instance }}
          description: Guests there are not watched. See vmha status on another node.

      - alert: VmhaGuestPaused
        expr: max by (job, guest) (vmha_guest_paused) == 1
        labels: {severity: critical}
        annotations:
          summary: Guest {{ $labels.guest }} is paused and serves nobody
          description: vmha status has the reason and the remedy.

      - alert: VmhaMirrorNotInSync
        expr: min by (job, guest) (vmha_mirror{state="in-sync"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Guest {{ $labels.guest }} is not protected by its mirror
          description: vmha mirror has the reason and the remedy.

      - alert: VmhaGuestNotInLockstep
        expr: min by (job, guest) (vmha_guest_in_lockstep) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Guest {{ $labels.guest }} has no secondary that would take over
          description: vmha status has the reason.

      - alert: VmhaNoSpareCapacity
        expr: vmha_failures_tolerated < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: If a node fails now, guests stay down
          description: vmha plan shows which, and why.

      - alert: VmhaNodeSick
        expr: vmha_node_health{state=~"no-new-guests|leave"} == 1
        labels: {severity: warning}
        annotations:
          summary: Hardware of {{ $labels.instance }} fails
          description: vmha status names the part. Guests leave the node, or it gets no new ones.

      - alert: VmhaSlaHalfUsed
        expr: >-
          min by (job, guest) (vmha_sla_left_seconds)
          < on (job) group_left () 0.5 * max by (job) (vmha_sla_allowed_seconds)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.guest }} has used half of its allowed outage"
          description: vmha sla {{ $labels.guest }} lists what happened.

      - alert: VmhaSlaMissed
        expr: min by (job, guest) (vmha_sla_left_seconds) < 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.guest }} was down for longer than agreed"
          description: vmha sla {{ $labels.guest }} lists what happened.

      - alert: VmhaFailover
        expr: time() - max by (job) (vmha_failover_timestamp_seconds) < 900
        labels: {severity: info}
        annotations:
          summary: A node failed
          description: vmha history --last failover shows what happened, and why.

      - alert: VmhaFencingNotProven
        expr: time() - max by (job, node) (vmha_fencing_proven_timestamp_seconds) > 180 * 86400
        for: 1h
        labels: {severity: info}
        annotations:
          summary: Fencing has not switched {{ $labels.node }} off for half a year, or never
          description: A drill proves it.

      - alert: VmhaDrillFailed
        expr: >-
          max by (job) (vmha_drill_passed) == 0
          and max by (job) (vmha_drill_timestamp_seconds) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The last drill did not end as it was forecast
          description: vmha history --last drill shows its stages.

      - alert: VmhaLedgerNotCopied
        expr: >-
          time() - vmha_ledger_copied_timestamp_seconds > 7500
          and on (instance) vmha_pacemaker{state="running"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not get the ledger of outages from the other nodes"
          description: They need ssh as root between each other. See journalctl -u vmha-ledger.

      - alert: VmhaBackupOld
        expr: >-
          time() - max by (job, guest, copy) (vmha_backup_timestamp_seconds)
          > max by (job, guest, copy) (vmha_backup_allowed_age_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The newest verified backup of {{ $labels.guest }} ({{ $labels.copy }}) is too old"
          description: vmha check shows why. vmha backup list {{ $labels.guest }} shows the copies.

      - alert: VmhaBackupFolderUnreadable
        expr: vmha_backup_folder_readable == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read the backups in {{ $labels.folder }}"
          description: Guests on this node get no backup. vmha check shows the reason.

      - alert: VmhaReplicaLate
        expr: >-
          time() - max by (job, guest, peer) (vmha_replica_timestamp_seconds)
          > max by (job, guest, peer) (vmha_replica_allowed_lag_seconds)
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: The replica of {{ $labels.guest }} is too far behind, or missing
          description: vmha site status shows why.

      - alert: VmhaReplicaUnproven
        expr: max by (job, guest, state) (vmha_replica{state=~"unknown|drill-failed"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The replica of {{ $labels.guest }} may not boot: {{ $labels.state }}"
          description: vmha site status shows why.

      - alert: VmhaGuestContested
        expr: max by (job, guest) (vmha_replica{state="contested"}) == 1
        labels: {severity: critical}
        annotations:
          summary: Both sites own {{ $labels.guest }}, so it may run twice
          description: vmha site status has the remedy.

      - alert: VmhaGuestUnowned
        expr: max by (job, guest) (vmha_replica{state="unowned"}) == 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Neither site owns {{ $labels.guest }}, so it is down
          description: vmha site status has the remedy.

      - alert: VmhaStorageHigh
        expr: >-
          (max by (job, storage, kind) (vmha_storage_used_ratio{shared="true"})
          or vmha_storage_used_ratio{shared="false"}) >= 0.85
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.storage }} ({{ $labels.kind }}) is {{ $value | humanizePercentage }} full"
          description: Guests pause on full storage. Enlarge it, or delete old snapshots and backups.

      - alert: VmhaStorageNearlyFull
        expr: >-
          (max by (job, storage, kind) (vmha_storage_used_ratio{shared="true"})
          or vmha_storage_used_ratio{shared="false"}) >= 0.95
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.storage }} ({{ $labels.kind }}) is nearly full"
          description: Guests pause on full storage. Enlarge it, or delete old snapshots and backups.

      - alert: VmhaStorageFilling
        expr: >-
          (min by (job, storage, kind) (vmha_storage_full_seconds{shared="true"})
          or vmha_storage_full_seconds{shared="false"}) <= 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.storage }} ({{ $labels.kind }}) will be full in {{ $value | humanizeDuration }}"
          description: Guests pause on full storage. Enlarge it, or delete old snapshots and backups.

      - alert: VmhaCertificateExpires
        expr: >-
          (min by (job, certificate) (vmha_certificate_expiry_timestamp_seconds{shared="true"})
          or vmha_certificate_expiry_timestamp_seconds{shared="false"}) - time() <= 30 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} has less than 30 days left"
          description: vmha check shows what depends on it.

      - alert: VmhaHostDeviceMissing
        expr: vmha_guest_device_present == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks the {{ $labels.device }} of {{ $labels.guest }}"
          description: The guest cannot start there. vmha check has the remedy.

      - alert: VmhaOutlookIncomplete
        expr: vmha_outlook_complete == 0
        for: 90m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot check all of its {{ $labels.topic }}"
          description: An early warning may be missing. vmha check shows the reason.
