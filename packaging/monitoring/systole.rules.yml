# Alert rules of Prometheus for the metrics of `systole web`. Each node tells what it sees itself.
groups:
  - name: systole
    rules:
      - alert: SystoleGroupUnserved
        expr: sum by (group) (systole_group_serving) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "No node serves {{ $labels.group }}."
          description: "Run `systole explain {{ $labels.group }}` on a node of the cluster: it shows what happened, and what to do."
      - alert: SystoleGroupServedTwice
        expr: sum by (group) (systole_group_serving{copies=""}) > 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} nodes serve {{ $labels.group }}."
          description: "The nodes do not hear each other. Check the network between them, and stop the group on one of them."
      - alert: SystoleDaemonDown
        expr: systole_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The daemon of {{ $labels.instance }} does not answer."
          description: "This node takes over nothing. See `systemctl status systole`."
      - alert: SystoleNodeDead
        expr: max by (node) (systole_node_state{state="dead"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The other nodes do not hear {{ $labels.node }}."
          description: "Fewer nodes can take over. Check its machine, its daemon and the network."
      - alert: SystoleLinkDown
        expr: systole_link_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not hear {{ $labels.node }} over {{ $labels.medium }}."
          description: "Check the cable and the switch before the other link fails too."
      - alert: SystoleWitnessDown
        expr: systole_witness_up == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the quorum {{ $labels.quorum }}."
          description: "When a node fails now, the other one may not serve."
      - alert: SystoleFenceDeviceDown
        expr: systole_fence_device_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use the fence device {{ $labels.device }}."
          description: "Groups of a silent node are not taken over before it is fenced. Run `systole fence test NODE`."
      - alert: SystoleHeartbeatsLate
        expr: increase(systole_heartbeats_late_total[10m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "Messages from {{ $labels.node }} reach {{ $labels.instance }} late."
          description: "The node or the network is busy. Compare systole_heartbeat_silence_seconds with deadtime."
      - alert: SystoleFlapping
        expr: sum by (group) (increase(systole_moves_total[1h])) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }} has moved {{ $value | humanize }} times within an hour."
          description: "`systole explain {{ $labels.group }}` shows why."
      - alert: SystoleConfigurationsDiffer
        expr: count by (job) (count by (job, digest) (systole_config_info)) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The nodes run with different configurations."
          description: "Compare the nodes, groups and times in their files, then run `systole reload` or `systole apply`."
      - alert: SystoleAttention
        expr: max by (code) (systole_attention) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The cluster has a problem that needs an operator: {{ $labels.code }}."
          description: "`systole status` describes it, and says what to do."
