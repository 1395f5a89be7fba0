cluster: {name: shop}
nodes:
  node1: {addresses: [192.0.2.1], capacity: {cpu: 8, memory_mib: 8192}, rack: r1,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.1, username: fence, password_file: /etc/bmc}]]}
  node2: {addresses: [192.0.2.2], capacity: {cpu: 8, memory_mib: 8192}, rack: r2,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.2, username: fence, password_file: /etc/bmc}]]}
  node3: {addresses: [192.0.2.3], capacity: {cpu: 8, memory_mib: 8192}, rack: r3,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.3, username: fence, password_file: /etc/bmc}]]}
guests:
  web1: {config: /srv/web1.xml, cpu: 1, memory_mib: 2048, runs_on: node1}
  web2: {config: /srv/web2.xml, cpu: 1, memory_mib: 2048, runs_on: node2}
rules: [{pin: [web1], to: [node1]}]
