# For `promtool test rules`: a cluster is healthy for 20 minutes, and then has one fault for each rule.
rule_files: [../../../packaging/monitoring/systole.rules.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'systole_group_serving{group="web",instance="a"}', values: 1+0x20 0+0x20 }
      - { series: 'systole_group_serving{group="db",instance="a"}', values: 1+0x20 1+0x20 }
      - { series: 'systole_group_serving{group="db",instance="b"}', values: 0+0x20 1+0x20 }
      - { series: 'systole_group_serving{group="clone",copies="yes",instance="a"}', values: 1+0x20 1+0x20 }
      - { series: 'systole_group_serving{group="clone",copies="yes",instance="b"}', values: 1+0x20 1+0x20 }
      - { series: "systole_up", values: 1+0x20 0+0x20 }
      - { series: 'systole_node_state{node="b",state="dead"}', values: 0+0x20 1+0x20 }
      - { series: "systole_link_up", values: 1+0x20 0+0x20 }
      - { series: "systole_witness_up", values: 1+0x20 0+0x20 }
      - { series: "systole_fence_device_up", values: 1+0x20 0+0x20 }
      - { series: "systole_heartbeats_late_total", values: 0+0x20 1+1x20 }
      - { series: 'systole_moves_total{group="web"}', values: 0+0x20 1+1x20 }
      - { series: 'systole_config_info{digest="1",instance="a"}', values: 1+0x20 1+0x20 }
      - { series: 'systole_config_info{digest="1",instance="b"}', values: 1+0x20 _x20 }
      - { series: 'systole_config_info{digest="2",instance="b"}', values: _x20 1+0x20 }
      - { series: 'systole_attention{code="node-silent"}', values: _x20 1+0x20 }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 19m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 39m
        exp_samples:
          - { labels: '{alertname="SystoleGroupUnserved"}', value: 1 }
          - { labels: '{alertname="SystoleGroupServedTwice"}', value: 1 }
          - { labels: '{alertname="SystoleDaemonDown"}', value: 1 }
          - { labels: '{alertname="SystoleNodeDead"}', value: 1 }
          - { labels: '{alertname="SystoleLinkDown"}', value: 1 }
          - { labels: '{alertname="SystoleWitnessDown"}', value: 1 }
          - { labels: '{alertname="SystoleFenceDeviceDown"}', value: 1 }
          - { labels: '{alertname="SystoleHeartbeatsLate"}', value: 1 }
          - { labels: '{alertname="SystoleFlapping"}', value: 1 }
          - { labels: '{alertname="SystoleConfigurationsDiffer"}', value: 1 }
          - { labels: '{alertname="SystoleAttention"}', value: 1 }
