# yaml-language-server: $schema=../../daemon/systole.schema.json
# PostgreSQL on three machines: one primary with the address, and two standbys. docs/recipes/postgresql-paf.md makes such a cluster step by step.
cluster: postgresql
timings: { keepalive: 500ms, deadtime: 5s, initdead: 20s }

nodes:
  alpha: { address: 10.10.180.11 }
  bravo: { address: 10.10.180.12 }
  charlie: { address: 10.10.180.13 }

media:
  - unicast: { interface: eth0 }
authentication: { method: sha1, key: { file: cluster.key } } # HMAC; `systole init` makes keys that also encrypt

plugins:
  - use: quorum-majority
  - use: fence-agents # a silent primary is switched off before another one is promoted
    with:
      devices:
        ipmi:
          agent: fence_ipmilan
          parameters: { username: systole, password: { file: /etc/ha.d/ipmi.password }, lanplus: true }
          hosts: { alpha: { ip: 10.10.181.11 }, bravo: { ip: 10.10.181.12 }, charlie: { ip: 10.10.181.13 } }
quorum: [majority]
fence: [ipmi]
fencing: { action: "off" } # its data must be copied anew before it comes back

resources:
  postgres:
    agent: ocf:heartbeat:pgsqlms
    parameters:
      bindir: /usr/lib/postgresql/15/bin
      pgdata: /etc/postgresql/15/main
      datadir: /var/lib/postgresql/15/main
      pghost: /run/postgresql
    monitor: { every: 3s, promoted: 2s }

groups:
  db: { resources: [postgres], promotable: {} }
  address: { resources: [10.10.180.220/24/eth0] }

constraints:
  - { together: [db, address], role: promoted }
  - { start: address, after: db, role: promoted }
