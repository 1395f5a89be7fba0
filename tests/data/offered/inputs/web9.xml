<domain type='kvm'><name>web9</name><uuid>5f0c7a52-3a41-4d0e-9a0b-000000000009</uuid>
  <memory unit='MiB'>512</memory><vcpu>1</vcpu><os><type>hvm</type></os></domain>
