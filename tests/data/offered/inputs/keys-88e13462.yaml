cluster: {name: shop, token_ms: 3000}
quorum: {two_node: auto, qdevice: {host: 192.0.2.9, algorithm: ffsplit}}
nodes:
  node1: {addresses: [192.0.2.1], capacity: {cpu: 8, memory_mib: 8192}, rack: r1,
    fencing: [[{agent: fence_vmha_ipmi, ip: 198.51.100.1, username: fence, password_file: /etc/bmc}]]}
  node2:
    addresses: [192.0.2.2]
    capacity: {cpu: 8, memory_mib: 8192}
    reserve: {cpu: 1, memory_mib: 1024}
    cpu_ratio: 1.5
    rack: r2
    fencing: [[{agent: fence_apc, ip: 198.51.100.2, plug: 2, username: fence, cib_secret: true, options: {ssh: true}}]]
classes: {gold: {priority: 3}}
guests:
  web1: {config: /srv/web1.xml, cpu: 1, memory_mib: 512, class: gold, runs_on: node1, prefer: [node1]}
  web2: {domain: web2, hypervisor: "qemu:///system", cpu: 1, memory_mib: 512, priority: 1, ha: true,
    after: [web1], start: {order: 2, delay_s: 5}, options: {migration_transport: ssh}}
  web3: {config: /srv/web3.xml, cpu: 1, memory_mib: 512}
rules:
  - {spread: [web1, web2], across: rack, hard: false}
  - {together: [web1, web3], hard: false}
  - {pin: [web3], to: ["rack:r1"], hard: false}
  - {avoid: [web2], nodes: [node1], hard: false}
policy: {tolerate: 1, preemption: none, migration_limit: 2, guest_overhead_mib: 64}
