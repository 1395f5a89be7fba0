cluster: {name: shop, detection_ms: 3300}
quorum: {tie_break_s: 5}
nodes:
  node1: {addresses: [192.0.2.1], capacity: {cpu: 8, memory_mib: 8192}, rack: r1,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.1, username: fence, password_file: /etc/bmc}]]}
  node2: {addresses: [192.0.2.2], capacity: {cpu: 8, memory_mib: 8192}, rack: r2,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.2, username: fence, password_file: /etc/bmc}]]}
classes:
  gold:
    priority: 3
    limits: {cpu_percent: 50, cpu_weight: 400, disk_mib_s: 100, disk_iops: 1000, network_mbit_s: 200}
    backup: &backup {folder: /srv/backup, every_h: 4, rpo_h: 24, offsite_file: /etc/restic.env,
      keep: {last: 2, daily: 7, weekly: 4, monthly: 1}}
guests:
  web1: {config: /srv/web1.xml, cpu: 1, memory_mib: 512, class: gold, backup: *backup}
policy: {health: true}
storage: [/srv/guests]
alerts: {mail: [admin@example.org], mail_from: root@example.org, mail_server: "localhost:25",
  mail_login_file: /etc/login, webhook_file: /etc/webhook, command: /bin/true}
