# Alert rules of Prometheus for the metrics of `systole web`. Each node tells what it sees itself.
# Targets form one cluster if they have the same job, the same name of the cluster, and the same label `cluster`, if you attach one.
groups:
  - name: systole
    rules:
      # When a target last named its cluster; 0: never. The rule reads its own result, because a dead daemon or machine names nothing.
      - record: systole:target:named_timestamp_seconds
        expr: |
          topk by (job, cluster, instance) (1, max by (job, cluster, instance, systole_cluster) (
            timestamp(systole_cluster_info)
            or last_over_time(systole:target:named_timestamp_seconds[1d]) and on (job, cluster, instance) (up == 0 or systole_up)
            or 0 * systole_up
            or 0 * (up{job=~".*systole.*"} == 0)
          ))
      # 1 for each target, with the name of its cluster.
      - record: systole:target:info
        expr: group by (job, cluster, instance, systole_cluster) (systole:target:named_timestamp_seconds)

      # First the clusters whose targets are known, then those that service discovery has dropped within the last hour. A target that has never
      # named its cluster may belong to any cluster of its job.
      - alert: SystoleClusterDown
        expr: |
          group by (job, cluster, systole_cluster) (
            systole:target:info{systole_cluster!=""}
            or systole:target:info unless on (job, cluster) systole_up == 1
            or last_over_time(systole:target:info{systole_cluster!=""}[1h]) unless on (job, cluster, instance) up
          )
          unless on (job, cluster, systole_cluster) (systole_up == 1) * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No daemon of the cluster {{ or $labels.systole_cluster $labels.job }} answers."
          description: "Probably no group is served. Check the machines, `systemctl status systole systole-web` on them, and the targets of Prometheus."
      # `systole_group_served` is true even if the node that serves cannot be scraped.
      - alert: SystoleGroupUnserved
        expr: |
          max by (job, cluster, systole_cluster, group) (
            systole_group_served
            * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ or $labels.systole_cluster $labels.job }} serves {{ $labels.group }}."
          description: "Run `systole explain {{ $labels.group }}` on a node of the cluster: it shows what happened, and what to do."
      # After a move, the last sample of the former node can be as old as the scrape interval.
      - alert: SystoleGroupServedTwice
        expr: |
          sum by (job, cluster, systole_cluster, group) (
            systole_group_serving{copies=""} * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} nodes of {{ or $labels.systole_cluster $labels.job }} serve {{ $labels.group }}."
          description: "The nodes do not reach each other. Check the network between them, and stop the group on one of them."
      - alert: SystoleNotScraped
        expr: absent(systole:target:info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus knows no node of Systole."
          description: "No other rule can fire. Check the scrape configuration, and whether the machines exist."
      - alert: SystoleScrapeFails
        expr: systole:target:info and on (job, cluster, instance) up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "Its list of targets shows why. Check the machine, `systemctl status systole-web`, the password and the certificate."
      - alert: SystoleDaemonDown
        expr: (systole_up == 0) * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The daemon of {{ $labels.instance }} does not answer."
          description: "This node takes over nothing. See `systemctl status systole`."
      - alert: SystoleNodeDead
        expr: |
          max by (job, cluster, systole_cluster, node) (
            systole_node_state{state="dead"} * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The other nodes do not reach {{ $labels.node }}."
          description: "Fewer nodes can take over. Check its machine, its daemon and the network."
      - alert: SystoleLinkDown
        expr: |
          (systole_link_up == 0 unless on (job, cluster, instance, node) systole_node_state{state="dead"} == 1)
          * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.node }} over {{ $labels.medium }}."
          description: "Check the cable and the switch before the other link fails too."
      - alert: SystoleWitnessDown
        expr: (systole_witness_up == 0) * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the quorum {{ $labels.quorum }}."
          description: "When a node fails now, the other one may not serve."
      - alert: SystoleFenceDeviceDown
        expr: (systole_fence_device_up == 0) * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use the fence device {{ $labels.device }}."
          description: "Groups of an unreachable node are not taken over before it is fenced. Run `systole fence test NODE`."
      - alert: SystoleStandbyLags
        expr: |
          max by (job, cluster, systole_cluster, group, node) (
            systole_replica_lag_bytes * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) > 64 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The copy of {{ $labels.group }} on {{ $labels.node }} is {{ $value | humanize1024 }}B behind."
          description: "It is not promoted before it has caught up. Check its disk, the network, and long queries on it."
      - alert: SystoleHeartbeatsLate
        expr: |
          (increase(systole_heartbeats_late_total[10m]) > 3)
          * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
        labels: { severity: warning }
        annotations:
          summary: "Messages from {{ $labels.node }} reach {{ $labels.instance }} late."
          description: "The node or the network is busy. Compare systole_heartbeat_silence_seconds with deadtime."
      - alert: SystoleFlapping
        expr: |
          sum by (job, cluster, systole_cluster, group) (
            increase(systole_moves_total[1h]) * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }} has moved {{ $value | humanize }} times within an hour."
          description: "`systole explain {{ $labels.group }}` shows why."
      - alert: SystoleConfigurationsDiffer
        expr: |
          count by (job, cluster, systole_cluster) (group by (job, cluster, systole_cluster, digest) (
            systole_config_info * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          )) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The nodes of {{ or $labels.systole_cluster $labels.job }} run with different configurations."
          description: "Compare the nodes, groups and times in their files, then run `systole reload` or `systole apply`."
      - alert: SystoleAttention
        expr: |
          max by (job, cluster, systole_cluster, code) (
            systole_attention * on (job, cluster, instance) group_left (systole_cluster) systole:target:info
          ) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The cluster {{ or $labels.systole_cluster $labels.job }} has a problem that needs an operator: {{ $labels.code }}."
          description: "`systole status` describes it, and says what to do."
