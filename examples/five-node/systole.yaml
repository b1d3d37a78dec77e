# yaml-language-server: $schema=../../daemon/systole.schema.json
# Five machines at three places keep a shop open. The file is the same on each: /etc/ha.d/systole.yaml, with the key in /etc/ha.d/cluster.key.
cluster: shop
preset: lan # a machine that is silent for 2 s counts as offline

nodes:
  alpha: { address: 10.10.180.11, site: north }
  bravo: { address: 10.10.180.12, site: north }
  charlie: { address: 10.10.180.13, site: south }
  delta: { address: 10.10.180.14, site: south }
  echo: { address: 10.10.180.15, site: office } # a small machine, here for its vote in the quorum

media:
  - unicast: { interface: eth0 } # to the addresses above
authentication: { method: sha1, key: { file: cluster.key } } # HMAC; `systole init` makes keys that also encrypt

plugins: [{ use: quorum-majority }]
quorum: [majority] # three nodes of five may serve; two that are cut off stop their groups

groups: # resources that run together on one node, started in this order
  db:
    resources: [10.10.180.30/24/eth0, store]
    prefer: [alpha, bravo, charlie, delta] # the first of these nodes that can run it
    never: [echo]
  web:
    resources: [10.10.180.20/24/eth0, nginx]
    prefer: [delta, charlie, bravo, alpha]
    never: [echo]
    failback: auto # it returns to delta; other groups stay where they are
  copy:
    resources: [copy]
    prefer: [charlie, alpha]
  metrics:
    resources: [exporter]
    clone: {} # one on each node

constraints:
  - { start: web, after: db } # web needs the data
  - { apart: [db, copy], by: site } # a fire at one place does not destroy both

resources: # scripts in /etc/ha.d/resource.d; yours may be systemd units: `store: { agent: "systemd:postgresql@15-main" }`
  store: { agent: "heartbeat:store", monitor: { every: 5s } }
  copy: { agent: "heartbeat:copy" }
  exporter: { agent: "heartbeat:exporter" }
