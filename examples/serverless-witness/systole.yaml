plugins:
  - use: quorum-witness
    with:
      cluster: web
      witnesses:
        - url: http://10.10.180.1:8470/ # on real machines: https://…
          key: { file: /etc/ha.d/witness.key }
      ttlMs: 3000
      marginMs: 500
quorum: [witness]
isolation: release
addresses: { early-takeover: off } # a node waits for the vote of the witness
