# Tests of alerts.yml, for `promtool test rules`. Series have one sample a minute.
# Instances a1 and a2 belong to cluster a, and b1 to cluster b.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: one replacement takes long, and another is stuck
    interval: 1m
    input_series:
      - series: 'reprise_replacement_replicas_left{job="mq", instance="a1"}'
        values: 7x20 0
      - series: 'reprise_replacement_replicas_stuck{job="mq", instance="a1"}'
        values: 0x21
      - series: 'reprise_replacement_replicas_left{job="mq", instance="b1"}'
        values: 2x21
      - series: 'reprise_replacement_replicas_stuck{job="mq", instance="b1"}'
        values: 2x21
    alert_rule_test:
      - {alertname: RepriseReplacementStuck, eval_time: 1m, exp_alerts: []}
      - alertname: RepriseReplacementStuck
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, instance: b1}
            exp_annotations:
              summary: Node b1 has the address of a missing node, and does not take over 2 of its replicas.
              description: Stop no other node. Is the volume mounted? The node's /readyz and its log say what to do.
      - {alertname: RepriseReplacementUnderWay, eval_time: 14m, exp_alerts: []}
      - alertname: RepriseReplacementUnderWay
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Node a1 replaces a node that has lost its volume, and has 7 replicas left to copy.
              description: Stop no other node until this one is ready. `reprise cluster status` shows the progress.
      - {alertname: RepriseReplacementUnderWay, eval_time: 21m, exp_alerts: []}

  - name: nodes that die, do not serve or never started, beside a target that is no node
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1 0x9 1
      - series: 'reprise_node_serves{job="mq", instance="a1"}'
        values: 1 stale _x9 1
      - series: 'reprise_node_serves{job="mq", instance="a2"}'
        values: 1 0x9 1
      - series: 'up{job="reprise", instance="b1"}'
        values: 0x10 1
      - series: 'up{job="mq", instance="db"}'
        values: 0x11
    alert_rule_test:
      - {alertname: RepriseNodeDown, eval_time: 2m, exp_alerts: []}
      - alertname: RepriseNodeDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Node a1 does not answer, or does not serve.
              description: &NodeDown >-
                Read the node's log, and start the node if it has stopped. Stop no other node meanwhile.
          - exp_labels: {severity: warning, job: mq, instance: a2}
            exp_annotations:
              summary: Node a2 does not answer, or does not serve.
              description: *NodeDown
          - exp_labels: {severity: warning, job: reprise, instance: b1}
            exp_annotations:
              summary: Node b1 does not answer, or does not serve.
              description: *NodeDown
      - {alertname: RepriseNodeDown, eval_time: 11m, exp_alerts: []}

  - name: a member stays lost while the leader of the meta group changes
    interval: 1m
    input_series:
      - series: 'reprise_cluster_node_down{job="mq", instance="a1", cluster_id="a", node_id="3"}'
        values: 0 1 1 stale
      - series: 'reprise_cluster_node_down{job="mq", instance="a2", cluster_id="a", node_id="3"}'
        values: _x3 1x5 0
      - series: 'reprise_cluster_node_down{job="mq", instance="b1", cluster_id="b", node_id="3"}'
        values: 0x9
    alert_rule_test:
      - {alertname: RepriseMemberLost, eval_time: 5m, exp_alerts: []}
      - alertname: RepriseMemberLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, cluster_id: a, node_id: 3}
            exp_annotations:
              summary: Cluster a does not hear its node 3.
              description: >-
                `reprise cluster status` shows its address. Start it or repair its network. If it is gone for
                good, drain and remove it.
      - {alertname: RepriseMemberLost, eval_time: 9m, exp_alerts: []}

  - name: the first node is alone, and is cut off when the others have joined
    interval: 1m
    input_series:
      - series: 'reprise_cluster_missing_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 2x12
      - series: 'reprise_cluster_missing_nodes{job="mq", instance="a2", cluster_id="a"}'
        values: _x11 0 0
    alert_rule_test:
      - {alertname: RepriseNodesMissing, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseNodesMissing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, cluster_id: a}
            exp_annotations:
              summary: Cluster a lacks 2 of its intended nodes.
              description: >-
                Start the other nodes, and read their logs if they do not join. If the cluster is meant to be smaller,
                lower cluster.size with `reprise cluster config`.
      - {alertname: RepriseNodesMissing, eval_time: 12m, exp_alerts: []}

  - name: a crash loop, beside that of another program
    interval: 1m
    input_series:
      - series: 'process_start_time_seconds{job="mq", instance="a1"}'
        values: 0+60x5
      - series: 'reprise_node_serves{job="mq", instance="a1"}'
        values: 1x5
      - series: 'process_start_time_seconds{job="mq", instance="db"}'
        values: 0+60x5
    alert_rule_test:
      - {alertname: RepriseNodeRestarting, eval_time: 3m, exp_alerts: []}
      - alertname: RepriseNodeRestarting
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Node a1 keeps restarting.
              description: >-
                Look for `node failed` in its log. Check its memory limit and its liveness probe.

  - name: all nodes die in turn, and another cluster is retired
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1 0x11
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 2 stale
      - series: 'up{job="mq", instance="a2"}'
        values: 1x5 0x6
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="a"}'
        values: 2x5 stale
      - series: 'up{job="mq", instance="b1"}'
        values: 1 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="b1", cluster_id="b"}'
        values: 1 stale
    alert_rule_test:
      - {alertname: RepriseClusterDown, eval_time: 8m, exp_alerts: []}
      - alertname: RepriseClusterDown
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: a}
            exp_annotations:
              summary: No node of cluster a answers and serves.
              description: >-
                Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.

  - name: all nodes leave the discovery
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 1 stale
    alert_rule_test:
      - alertname: RepriseClusterDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: a}
            exp_annotations:
              summary: No node of cluster a answers and serves.
              description: >-
                Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.

  - name: a cluster is restored on its own machines, and then its nodes die in turn
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1x9 0x15
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="old"}'
        values: 2x2 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="new"}'
        values: _x4 2x5 stale
      - series: 'up{job="mq", instance="a2"}'
        values: 1x19 0x5
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="old"}'
        values: 2x2 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="new"}'
        values: _x4 2x15 stale
    alert_rule_test:
      - {alertname: RepriseClusterDown, eval_time: 19m, exp_alerts: []}
      - alertname: RepriseClusterDown
        eval_time: 24m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: new}
            exp_annotations:
              summary: No node of cluster new answers and serves.
              description: >-
                Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.

  - name: a cluster is recovered on one node, and a lost machine is still a target
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1x2 0x6 1x10
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="old"}'
        values: 2x2 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="new"}'
        values: _x10 1x10
      - series: 'up{job="mq", instance="a2"}'
        values: 1x2 0x17
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="old"}'
        values: 2x2 stale
    alert_rule_test:
      - alertname: RepriseClusterDown
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: old}
            exp_annotations:
              summary: No node of cluster old answers and serves.
              description: >-
                Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.
      - {alertname: RepriseClusterDown, eval_time: 11m, exp_alerts: []}

  - name: a machine moves to another cluster, and then its former cluster dies
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1x9 0x5
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 1x9 stale
      - series: 'up{job="mq", instance="m"}'
        values: 1x15
      - series: 'reprise_cluster_nodes{job="mq", instance="m", cluster_id="a"}'
        values: 2x2 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="m", cluster_id="b"}'
        values: _x4 1x11
    alert_rule_test:
      - alertname: RepriseClusterDown
        eval_time: 14m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: a}
            exp_annotations:
              summary: No node of cluster a answers and serves.
              description: >-
                Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.

  - name: a machine moves to another cluster and dies, and its former cluster is retired
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1x6 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 1x6 stale
      - series: 'up{job="mq", instance="m"}'
        values: 1x9 0x5
      - series: 'reprise_cluster_nodes{job="mq", instance="m", cluster_id="a"}'
        values: 2x2 stale
      - series: 'reprise_cluster_nodes{job="mq", instance="m", cluster_id="b"}'
        values: _x4 2x5 stale
      - series: 'up{job="mq", instance="b1"}'
        values: 1x15
      - series: 'reprise_cluster_nodes{job="mq", instance="b1", cluster_id="b"}'
        values: 2x15
    alert_rule_test:
      - {alertname: RepriseClusterDown, eval_time: 14m, exp_alerts: []}

  - name: one node loses the meta group, and then all do, beside a healthy cluster
    interval: 1m
    input_series:
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 3x9
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="a"}'
        values: 3x9
      - series: 'reprise_cluster_nodes{job="mq", instance="b1", cluster_id="b"}'
        values: 3x9
      - series: 'reprise_meta_reachable{job="mq", instance="a1"}'
        values: 0x9
      - series: 'reprise_meta_reachable{job="mq", instance="a2"}'
        values: 1x4 0x3 1
      - series: 'reprise_meta_reachable{job="mq", instance="b1"}'
        values: 1x9
    alert_rule_test:
      - {alertname: RepriseNoMajority, eval_time: 5m, exp_alerts: []}
      - alertname: RepriseNoMajority
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: a}
            exp_annotations:
              summary: The meta group of cluster a has no leader.
              description: >-
                No partition serves clients. Start the nodes that `reprise cluster status` names.
                If their data is lost, see `reprise recover --help`.
      - {alertname: RepriseNoMajority, eval_time: 9m, exp_alerts: []}

  - name: a node that is cut off sees no leaders, and then two are really missing
    interval: 1m
    input_series:
      - series: 'reprise_leaderless_partitions{job="mq", instance="a1", cluster_id="a"}'
        values: 50x9
      - series: 'reprise_leaderless_partitions{job="mq", instance="a2", cluster_id="a"}'
        values: 0x4 2x3 0
      - series: 'reprise_leaderless_partitions{job="mq", instance="b1", cluster_id="b"}'
        values: 0x9
    alert_rule_test:
      - {alertname: ReprisePartitionsLeaderless, eval_time: 5m, exp_alerts: []}
      - alertname: ReprisePartitionsLeaderless
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, cluster_id: a}
            exp_annotations:
              summary: Cluster a has 2 partitions without a leader.
              description: >-
                They can be neither written nor read. `reprise cluster status` names them, and the nodes to
                start.
      - {alertname: ReprisePartitionsLeaderless, eval_time: 9m, exp_alerts: []}

  - name: replicas stay missing, while another cluster restarts
    interval: 1m
    input_series:
      - series: 'reprise_under_replicated_partitions{job="mq", instance="a1", cluster_id="a"}'
        values: 0x4 3x9 0
      - series: 'reprise_under_replicated_partitions{job="mq", instance="a2", cluster_id="a"}'
        values: 0x4 4x9 0
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 3x15
      - series: 'process_start_time_seconds{job="mq", instance="a1"}'
        values: 0x15
      - series: 'reprise_cluster_nodes{job="mq", instance="b1", cluster_id="b"}'
        values: 3x15
      - series: 'process_start_time_seconds{job="mq", instance="b1"}'
        values: 0x7 480x7
    alert_rule_test:
      - {alertname: ReprisePartitionsUnderReplicated, eval_time: 9m, exp_alerts: []}
      - alertname: ReprisePartitionsUnderReplicated
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, cluster_id: a}
            exp_annotations:
              summary: Cluster a has 7 under-replicated partitions.
              description: >-
                Another failure may stop them. `reprise cluster status` shows the replicas that are missing or
                behind. After a recovery, add nodes. If a partition was given too few replicas, set its
                topic's replication.factor again.
      - {alertname: ReprisePartitionsUnderReplicated, eval_time: 15m, exp_alerts: []}

  - name: one follower stays behind, and another catches up
    interval: 1m
    input_series:
      - series: 'reprise_partition_follower_lag_entries{job="mq", instance="a1", topic="orders", partition="0"}'
        values: 200000x10
      - series: 'reprise_partition_follower_lag_entries{job="mq", instance="a2", topic="orders", partition="1"}'
        values: 200000-20000x10
    alert_rule_test:
      - {alertname: RepriseFollowerBehind, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseFollowerBehind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: A follower of a1 is 200000 entries behind.
              description: >-
                `reprise cluster status` shows which one. Check its node's disk and network.

  - name: a damaged segment, and a log that does not open
    interval: 1m
    input_series:
      - series: 'reprise_events_total{job="mq", instance="a1", event="damaged segment found"}'
        values: 0x2 1x70
      - series: 'reprise_partition_restoring{job="mq", instance="a2", topic="orders", partition="0"}'
        values: 0x2 1 0x70
      - series: 'reprise_events_total{job="mq", instance="b1", event="became leader"}'
        values: 0+1x70
    alert_rule_test:
      - {alertname: RepriseLogDamaged, eval_time: 2m, exp_alerts: []}
      - alertname: RepriseLogDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Node a1 has found a damaged log.
              description: &LogDamaged >-
                The node repairs the log from other replicas, if there are any. Drain the node before you
                replace its disk, which may have the only replica of a partition.
          - exp_labels: {severity: warning, job: mq, instance: a2}
            exp_annotations:
              summary: Node a2 has found a damaged log.
              description: *LogDamaged
      - {alertname: RepriseLogDamaged, eval_time: 70m, exp_alerts: []}

  - name: a disk that fills, one near its reserve, and one that retention keeps level
    interval: 1m
    input_series:
      - series: 'reprise_disk_free_bytes{job="mq", instance="a1"}'
        values: 100000-1000x20
      - series: 'reprise_disk_used_bytes{job="mq", instance="a1"}'
        values: 200000x20
      - series: 'reprise_disk_reserve_bytes{job="mq", instance="a1"}'
        values: 256x20
      - series: 'reprise_disk_free_bytes{job="mq", instance="a2"}'
        values: 400x20
      - series: 'reprise_disk_used_bytes{job="mq", instance="a2"}'
        values: 200000x20
      - series: 'reprise_disk_reserve_bytes{job="mq", instance="a2"}'
        values: 256x20
      - series: 'reprise_disk_free_bytes{job="mq", instance="b1"}'
        values: 100000x20
      - series: 'reprise_disk_used_bytes{job="mq", instance="b1"}'
        values: 200000x20
      - series: 'reprise_disk_reserve_bytes{job="mq", instance="b1"}'
        values: 256x20
    alert_rule_test:
      - {alertname: RepriseDiskFillingUp, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseDiskFillingUp
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: The disk of a1 is nearly full, or will be within 4 hours.
              description: &DiskFillingUp >-
                Enlarge the disk, shorten retention, or move replicas away.
          - exp_labels: {severity: warning, job: mq, instance: a2}
            exp_annotations:
              summary: The disk of a2 is nearly full, or will be within 4 hours.
              description: *DiskFillingUp

  - name: a disk falls below its reserve, and a leader refuses records
    interval: 1m
    input_series:
      - series: 'reprise_disk_free_bytes{job="mq", instance="a1"}'
        values: 300x2 200x3 900x5
      - series: 'reprise_disk_reserve_bytes{job="mq", instance="a1"}'
        values: 256x12
      - series: 'reprise_requests_total{job="mq", instance="a2", request="produce", code="STORAGE_FULL"}'
        values: 0x2 5+5x3 20x5
    alert_rule_test:
      - {alertname: RepriseDiskFull, eval_time: 3m, exp_alerts: []}
      - alertname: RepriseDiskFull
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, instance: a1}
            exp_annotations:
              summary: Node a1 refuses records for lack of disk space.
              description: &DiskFull >-
                `reprise cluster status` names the full disks. Enlarge them, delete records, or move replicas
                away.
          - exp_labels: {severity: critical, job: mq, instance: a2}
            exp_annotations:
              summary: Node a2 refuses records for lack of disk space.
              description: *DiskFull
      - {alertname: RepriseDiskFull, eval_time: 12m, exp_alerts: []}

  - name: a read hangs for 5 minutes, a disk is very slow for as long, and one has a single late sync
    interval: 1m
    input_series:
      - series: 'reprise_disk_wait_seconds{job="mq", instance="a1", call="read"}'
        values: 0 20+60x4 0x3
      - series: 'reprise_disk_wait_seconds{job="mq", instance="a1", call="sync"}'
        values: 0x9
      - series: 'reprise_disk_slow{job="mq", instance="a1"}'
        values: 0 1x4 0x3
      - series: 'reprise_disk_wait_seconds{job="mq", instance="a2", call="sync"}'
        values: 0 1.5x4 0x3
      - series: 'reprise_disk_slow{job="mq", instance="a2"}'
        values: 0 1x4 0x3
      - series: 'reprise_disk_wait_seconds{job="mq", instance="b1", call="sync"}'
        values: 0 0 12 0x6
      - series: 'reprise_disk_slow{job="mq", instance="b1"}'
        values: 0 0 1 0x6
    alert_rule_test:
      - {alertname: RepriseDiskHanging, eval_time: 1m, exp_alerts: []}
      - alertname: RepriseDiskHanging
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, instance: a1}
            exp_annotations:
              summary: The disk of a1 hangs.
              description: >-
                `reprise cluster status` names the call, and says what still works. Read the kernel's log on
                that machine, and check its storage. A restart of the node does not help.
      - {alertname: RepriseDiskHanging, eval_time: 6m, exp_alerts: []}
      - {alertname: RepriseDiskVerySlow, eval_time: 2m, exp_alerts: []}
      - alertname: RepriseDiskVerySlow
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a2}
            exp_annotations:
              summary: Syncs on a2 take over 250 ms, or reads over 500 ms.
              description: >-
                `reprise cluster status` shows the times, and whether other nodes are slow too. Check the
                limits of the volume, and what else uses the disk.
      - {alertname: RepriseDiskVerySlow, eval_time: 6m, exp_alerts: []}

  - name: a slow disk, a fast one and an idle one
    interval: 1m
    input_series:
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a1", le="0.064"}'
        values: 0+50x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a1", le="0.256"}'
        values: 0+100x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a1", le="+Inf"}'
        values: 0+100x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a2", le="0.064"}'
        values: 0+100x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a2", le="0.256"}'
        values: 0+100x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="a2", le="+Inf"}'
        values: 0+100x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="b1", le="0.064"}'
        values: 0x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="b1", le="0.256"}'
        values: 1x15
      - series: 'reprise_disk_sync_duration_seconds_bucket{job="mq", instance="b1", le="+Inf"}'
        values: 1x15
    alert_rule_test:
      - {alertname: RepriseDiskSlow, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseDiskSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Syncs on a1 take over 100 ms at the 99th percentile.
              description: >-
                Producers wait for them. Find out what else uses the disk, or get a faster one.

  - name: a busy loop that calms down, a half busy one that restarts, and a short peak
    interval: 1m
    input_series:
      - series: 'reprise_loop_busy_seconds_total{job="mq", instance="a1"}'
        values: 0+54x20 1086+6x4
      - series: 'reprise_loop_busy_seconds_total{job="mq", instance="a2"}'
        values: 9000+30x10 0+30x14
      - series: 'reprise_loop_busy_seconds_total{job="mq", instance="b1"}'
        values: 0x9 0+60x8 480x6
    alert_rule_test:
      - {alertname: RepriseLoopBusy, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseLoopBusy
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: The event loop of a1 is busy over 80 % of the time.
              description: >-
                More cores will not help, unless the node is short of CPU. Let producers send larger batches,
                or add nodes and run `reprise cluster rebalance`.
      - {alertname: RepriseLoopBusy, eval_time: 24m, exp_alerts: []}

  - name: a certificate gets within 14 days of its end, and is renewed
    interval: 1m
    input_series:
      - series: 'reprise_certificate_expiry_timestamp_seconds{job="mq", instance="a1", certificate="authority"}'
        values: 1209930x14 9000000
    alert_rule_test:
      - {alertname: RepriseCertificateExpiring, eval_time: 10m, exp_alerts: []}
      - alertname: RepriseCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1, certificate: authority}
            exp_annotations:
              summary: The authority certificate of a1 has less than 14 days left.
              description: >-
                Replace the files of --tls-cert and --tls-key, or of --tls-ca, and drop authorities that are
                no longer used. No restart is needed.
      - {alertname: RepriseCertificateExpiring, eval_time: 15m, exp_alerts: []}

  - name: a certificate gets within 2 days of its end, and is renewed
    interval: 1m
    input_series:
      - series: 'reprise_certificate_expiry_timestamp_seconds{job="mq", instance="a1", certificate="node"}'
        values: 173130x14 9000000
    alert_rule_test:
      - {alertname: RepriseCertificateExpiryImminent, eval_time: 10m, exp_alerts: []}
      - alertname: RepriseCertificateExpiryImminent
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: mq, instance: a1, certificate: node}
            exp_annotations:
              summary: The node certificate of a1 has less than 2 days left.
              description: >-
                Replace the files of --tls-cert and --tls-key, or of --tls-ca, and drop authorities that are
                no longer used. No restart is needed.
      - {alertname: RepriseCertificateExpiryImminent, eval_time: 15m, exp_alerts: []}

  - name: the audit log drops denials once, and no changes
    interval: 1m
    input_series:
      - series: 'reprise_audit_lines_dropped_total{job="mq", instance="a1", event="denial"}'
        values: 0x2 40x15
      - series: 'reprise_audit_lines_dropped_total{job="mq", instance="a1", event="admin"}'
        values: 0x18
    alert_rule_test:
      - {alertname: RepriseAuditLinesDropped, eval_time: 2m, exp_alerts: []}
      - alertname: RepriseAuditLinesDropped
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1, event: denial}
            exp_annotations:
              summary: The audit log of a1 has left out denial lines.
              description: >-
                Look for a client that floods the node in the lines that were written. Otherwise check that the
                audit log can be written, and that its reader keeps up.
      - {alertname: RepriseAuditLinesDropped, eval_time: 14m, exp_alerts: []}

  - name: a transaction stays open, beside short ones
    interval: 1m
    input_series:
      - series: 'reprise_transaction_oldest_age_seconds{job="mq", instance="a1"}'
        values: 0+60x8 0
      - series: 'reprise_transaction_oldest_age_seconds{job="mq", instance="a2"}'
        values: 50x9
    alert_rule_test:
      - {alertname: RepriseTransactionStuck, eval_time: 5m, exp_alerts: []}
      - alertname: RepriseTransactionStuck
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: A transaction on a1 holds back readers of committed records.
              description: >-
                Find it with `reprise transaction list`. Abort it if it is Ongoing. Otherwise see which of its
                partitions has no leader.
      - {alertname: RepriseTransactionStuck, eval_time: 9m, exp_alerts: []}

  - name: compaction stalls, and goes on
    interval: 1m
    input_series:
      - series: 'reprise_partition_compaction_stalled{job="mq", instance="a1", topic="orders", partition="0"}'
        values: 1x11 0
      - series: 'reprise_partition_compaction_stalled{job="mq", instance="a1", topic="orders", partition="1"}'
        values: 0x12
    alert_rule_test:
      - {alertname: RepriseCompactionStalled, eval_time: 9m, exp_alerts: []}
      - alertname: RepriseCompactionStalled
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1, topic: orders}
            exp_annotations:
              summary: Compaction of orders is stalled on a1.
              description: >-
                `reprise cluster status` and the node's log say why.
      - {alertname: RepriseCompactionStalled, eval_time: 12m, exp_alerts: []}

  - name: dirty bytes grow on a leader and its follower, and shrink elsewhere
    interval: 1m
    input_series:
      - series: 'reprise_partition_dirty_bytes{job="mq", instance="a1", topic="orders", partition="0"}'
        values: 2e9+1e7x65
      - series: 'reprise_partition_clean_bytes{job="mq", instance="a1", topic="orders", partition="0"}'
        values: 1e8x65
      - series: 'reprise_partition_leader{job="mq", instance="a1", topic="orders", partition="0"}'
        values: 1x65
      - series: 'reprise_partition_dirty_bytes{job="mq", instance="a2", topic="orders", partition="0"}'
        values: 2e9+1e7x65
      - series: 'reprise_partition_clean_bytes{job="mq", instance="a2", topic="orders", partition="0"}'
        values: 1e8x65
      - series: 'reprise_partition_leader{job="mq", instance="a2", topic="orders", partition="0"}'
        values: 0x65
      - series: 'reprise_partition_dirty_bytes{job="mq", instance="b1", topic="orders", partition="0"}'
        values: 9e9-1e7x65
      - series: 'reprise_partition_clean_bytes{job="mq", instance="b1", topic="orders", partition="0"}'
        values: 1e8x65
      - series: 'reprise_partition_leader{job="mq", instance="b1", topic="orders", partition="0"}'
        values: 1x65
    alert_rule_test:
      - {alertname: RepriseCompactionBehind, eval_time: 59m, exp_alerts: []}
      - alertname: RepriseCompactionBehind
        eval_time: 62m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1, topic: orders}
            exp_annotations:
              summary: Compaction of orders falls behind on a1.
              description: >-
                Raise --clean-rate, or look for an open transaction or a long min.compaction.lag.ms.

  - name: one group falls behind, one catches up, and one is idle
    interval: 1m
    input_series:
      - series: 'reprise_group_lag_records{job="mq", instance="a1", group="billing"}'
        values: 2000+500x20
      - series: 'reprise_group_lag_records{job="mq", instance="a1", group="audit"}'
        values: 90000-500x20
      - series: 'reprise_group_lag_records{job="mq", instance="a1", group="idle"}'
        values: 5000x20
    alert_rule_test:
      - {alertname: RepriseGroupFallingBehind, eval_time: 15m, exp_alerts: []}
      - alertname: RepriseGroupFallingBehind
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1, group: billing}
            exp_annotations:
              summary: The lag of consumer group billing keeps growing.
              description: >-
                See with `reprise group describe` whether its members run, and add some. Delete the group if
                it is no longer used.

  - name: a dropped record, and dead letters that are blocked for a moment or for long
    interval: 1m
    input_series:
      - series: 'reprise_share_records_total{job="mq", instance="a1", action="drop"}'
        values: 0x4 1x25
      - series: 'reprise_share_records_total{job="mq", instance="a2", action="exhaust"}'
        values: 0+1x30
      - series: 'reprise_share_blocked_dead_letters{job="mq", instance="a1"}'
        values: 3x10 0x5
      - series: 'reprise_share_blocked_dead_letters{job="mq", instance="a2"}'
        values: 3x2 0x13
    alert_rule_test:
      - {alertname: RepriseShareRecordsDropped, eval_time: 4m, exp_alerts: []}
      - alertname: RepriseShareRecordsDropped
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: A share group has given up records on a1, and has no dead-letter topic.
              description: >-
                The log line `share group dropped records` names the group, the partition and the offsets. Give the
                group a dead-letter topic with the config errors.deadletterqueue.topic.name.
      - {alertname: RepriseShareRecordsDropped, eval_time: 21m, exp_alerts: []}
      - {alertname: RepriseDeadLettersBlocked, eval_time: 4m, exp_alerts: []}
      - alertname: RepriseDeadLettersBlocked
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: mq, instance: a1}
            exp_annotations:
              summary: Dead letters of a share group cannot be written on a1.
              description: >-
                The log line `dead letters cannot be written` names the group and the reason. No letter is lost, but
                the group stops in a partition once the letters there reach its limit of records in flight.
      - {alertname: RepriseDeadLettersBlocked, eval_time: 12m, exp_alerts: []}

  # Each node is down for 2 minutes, and then catches up for 2. So replicas are missing for 12 minutes.
  - name: no alert fires in an idle cluster, nor in its rolling restart
    interval: 1m
    input_series:
      - series: 'up{job="mq", instance="a1"}'
        values: 1x9 0x1 1x18
      - series: 'process_start_time_seconds{job="mq", instance="a1"}'
        values: 0x9 stale _ 715x18
      - series: 'reprise_node_serves{job="mq", instance="a1"}'
        values: 1x9 stale _ 1x18
      - series: 'reprise_meta_reachable{job="mq", instance="a1"}'
        values: 1x9 stale _ 0 1x17
      - series: 'reprise_cluster_nodes{job="mq", instance="a1", cluster_id="a"}'
        values: 3x9 stale _ 3x18
      - series: 'reprise_leaderless_partitions{job="mq", instance="a1", cluster_id="a"}'
        values: 0x9 stale _ 9 0x17
      - series: 'reprise_under_replicated_partitions{job="mq", instance="a1", cluster_id="a"}'
        values: 0x9 stale _ 0x1 4x7 0x8
      - series: 'reprise_cluster_node_down{job="mq", instance="a2", cluster_id="a", node_id="1"}'
        values: _x10 1 1 0 stale
      - series: 'up{job="mq", instance="a2"}'
        values: 1x13 0x1 1x14
      - series: 'process_start_time_seconds{job="mq", instance="a2"}'
        values: 0x13 stale _ 955x14
      - series: 'reprise_node_serves{job="mq", instance="a2"}'
        values: 1x13 stale _ 1x14
      - series: 'reprise_meta_reachable{job="mq", instance="a2"}'
        values: 1x13 stale _ 0 1x13
      - series: 'reprise_cluster_nodes{job="mq", instance="a2", cluster_id="a"}'
        values: 3x13 stale _ 3x14
      - series: 'reprise_leaderless_partitions{job="mq", instance="a2", cluster_id="a"}'
        values: 0x13 stale _ 9 0x13
      - series: 'reprise_under_replicated_partitions{job="mq", instance="a2", cluster_id="a"}'
        values: 0x9 4x3 stale _ 0x1 4x3 0x8
      - series: 'reprise_cluster_node_down{job="mq", instance="a3", cluster_id="a", node_id="2"}'
        values: _x14 1 1 0 stale
      - series: 'up{job="mq", instance="a3"}'
        values: 1x17 0x1 1x10
      - series: 'process_start_time_seconds{job="mq", instance="a3"}'
        values: 0x17 stale _ 1195x10
      - series: 'reprise_node_serves{job="mq", instance="a3"}'
        values: 1x17 stale _ 1x10
      - series: 'reprise_meta_reachable{job="mq", instance="a3"}'
        values: 1x17 stale _ 0 1x9
      - series: 'reprise_cluster_nodes{job="mq", instance="a3", cluster_id="a"}'
        values: 3x17 stale _ 3x10
      - series: 'reprise_leaderless_partitions{job="mq", instance="a3", cluster_id="a"}'
        values: 0x17 stale _ 9 0x9
      - series: 'reprise_under_replicated_partitions{job="mq", instance="a3", cluster_id="a"}'
        values: 0x9 4x7 stale _ 0x10
      - series: 'reprise_cluster_node_down{job="mq", instance="a1", cluster_id="a", node_id="3"}'
        values: _x18 1 1 0 stale
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []
