# Prometheus alert rules for Reprise; see docs/guides/monitoring.md. Test them with
#
#   promtool test rules alerts_test.yml
#
# critical: clients fail, or soon will. warning: the cluster works, but needs attention.
# Scrape all nodes of a cluster in one job, at least once a minute. A job may have several clusters.
groups:
  - name: reprise
    rules:
      # A target counts as a node if its job is named reprise, or if it was a node within the last day.
      - alert: RepriseNodeDown
        expr: |
          (up == 0 and (up{job="reprise"} or last_over_time(reprise_node_serves[1d])))
          or reprise_node_serves == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does not answer, or does not serve.
          description: >-
            Read the node's log, and start the node if it has stopped. Stop no other node meanwhile.

      # This also finds a node that is cut off from the others, or has vanished from service discovery.
      - alert: RepriseMemberLost
        expr: max by (job, cluster_id, node_id) (reprise_cluster_node_down) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.cluster_id }} does not hear its node {{ $labels.node_id }}.
          description: >-
            `reprise cluster status` shows its address. Start it or repair its network. If it is gone for
            good, drain and remove it.

      # The minimum ignores a node that is cut off, and so has not seen others join.
      - alert: RepriseNodesMissing
        expr: min by (job, cluster_id) (reprise_cluster_missing_nodes) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.cluster_id }} lacks {{ $value }} of its intended nodes.
          description: >-
            Start the other nodes, and read their logs if they do not join. If the cluster is meant to be smaller,
            lower cluster.size with `reprise cluster config`.

      - alert: RepriseNodeRestarting
        expr: changes(process_start_time_seconds[30m]) > 3 and last_over_time(reprise_node_serves[30m])
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} keeps restarting.
          description: >-
            Look for `node failed` in its log. Check its memory limit and its liveness probe.

      # This also fires if all nodes of a cluster vanish from service discovery. But if the job still has another
      # cluster, the rule assumes that you have retired the vanished one.
      #
      # A recovery or a restore gives a cluster a new id. So a target counts only for the id that it reported last.
      # The last clause is for machines that were lost, and still have the old id: an id is retired if one of its
      # nodes has taken a new id, and no node has reported the old id since.
      - alert: RepriseClusterDown
        expr: |
          count by (job, cluster_id) (
            topk without (cluster_id) (1, max_over_time(timestamp(reprise_cluster_nodes)[1d:1m]))
            and ignoring (cluster_id) (
              up == 0 or reprise_node_serves == 0
              or last_over_time(reprise_cluster_nodes[1d])
                unless on (job) (up and ignoring (cluster_id) last_over_time(reprise_cluster_nodes[1d]))
            )
          )
          unless count by (job, cluster_id) (reprise_cluster_nodes)
          unless (
            max by (job, cluster_id) (
              0 * last_over_time(reprise_cluster_nodes[1d]) + ignoring (cluster_id) group_left ()
              max without (cluster_id) (min_over_time(timestamp(reprise_cluster_nodes)[1d:1m]))
            )
            > max by (job, cluster_id) (max_over_time(timestamp(reprise_cluster_nodes)[1d:1m]))
          )
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: No node of cluster {{ $labels.cluster_id }} answers and serves.
          description: >-
            Start the nodes. If `reprise cluster status` succeeds, only Prometheus cannot reach them.

      - alert: RepriseNoMajority
        expr: |
          count by (job, cluster_id) (reprise_cluster_nodes)
          unless count by (job, cluster_id) (reprise_cluster_nodes and ignoring (cluster_id) reprise_meta_reachable == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The meta group of cluster {{ $labels.cluster_id }} has no leader.
          description: >-
            No partition serves clients. Start the nodes that `reprise cluster status` names.
            If their data is lost, see `reprise recover --help`.

      # The minimum ignores a node that is cut off, and so sees no leader at all.
      - alert: ReprisePartitionsLeaderless
        expr: min by (job, cluster_id) (reprise_leaderless_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster_id }} has {{ $value }} partitions without a leader.
          description: >-
            They can be neither written nor read. `reprise cluster status` names them, and the nodes to start.

      - alert: RepriseReplacementStuck
        expr: reprise_replacement_replicas_stuck > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has the address of a missing node, and does not take over {{ $value }} of its replicas.
          description: >-
            Stop no other node. Is the volume mounted? The node's /readyz and its log say what to do.

      - alert: RepriseReplacementUnderWay
        expr: reprise_replacement_replicas_left > 0 unless reprise_replacement_replicas_stuck > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} replaces a node that has lost its volume, and has {{ $value }} replicas left to copy.
          description: >-
            Stop no other node until this one is ready. `reprise cluster status` shows the progress.

      # During a rolling restart some replica is always missing. So each start of a node begins the wait anew.
      - alert: ReprisePartitionsUnderReplicated
        expr: |
          sum by (job, cluster_id) (reprise_under_replicated_partitions) > 0
          unless count by (job, cluster_id) (
            reprise_cluster_nodes and ignoring (cluster_id) time() - process_start_time_seconds < 120
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.cluster_id }} has {{ $value }} under-replicated partitions.
          description: >-
            Another failure may stop them. `reprise cluster status` shows the replicas that are missing or
            behind. After a recovery, add nodes. If a partition was given too few replicas, set its topic's
            replication.factor again.

      - alert: RepriseFollowerBehind
        expr: max without (topic, partition) (reprise_partition_follower_lag_entries) > 100000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A follower of {{ $labels.instance }} is {{ $value }} entries behind.
          description: >-
            `reprise cluster status` shows which one. Check its node's disk and network.

      - alert: RepriseLogDamaged
        expr: |
          max without (topic, partition) (reprise_partition_restoring) == 1
          or max without (event) (increase(reprise_events_total{event="damaged segment found"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has found a damaged log.
          description: >-
            The node repairs the log from other replicas, if there are any. Drain the node before you replace
            its disk, which may have the only replica of a partition.

      # The forecast counts only once the node uses more space than is left, because a new node fills quickly
      # at first.
      - alert: RepriseDiskFillingUp
        expr: |
          reprise_disk_free_bytes < 2 * reprise_disk_reserve_bytes
          or (
            reprise_disk_free_bytes < reprise_disk_used_bytes
            and predict_linear(reprise_disk_free_bytes[1h], 4 * 3600) < reprise_disk_reserve_bytes
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full, or will be within 4 hours.
          description: >-
            Enlarge the disk, shorten retention, or move replicas away.

      - alert: RepriseDiskFull
        expr: |
          reprise_disk_free_bytes <= reprise_disk_reserve_bytes
          or sum without (request, code) (rate(reprise_requests_total{code="STORAGE_FULL"}[3m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} refuses records for lack of disk space.
          description: >-
            `reprise cluster status` names the full disks. Enlarge them, delete records, or move replicas
            away.

      # The histograms count a call only when it has returned, so they miss a disk that hangs.
      - alert: RepriseDiskHanging
        expr: max without (call) (reprise_disk_wait_seconds) > 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} hangs.
          description: >-
            `reprise cluster status` names the call, and says what still works. Read the kernel's log on that
            machine, and check its storage. A restart of the node does not help.

      - alert: RepriseDiskVerySlow
        expr: reprise_disk_slow == 1 unless max without (call) (reprise_disk_wait_seconds) > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Syncs on {{ $labels.instance }} take over 250 ms, or reads over 500 ms.
          description: >-
            `reprise cluster status` shows the times, and whether other nodes are slow too. Check the limits of
            the volume, and what else uses the disk.

      - alert: RepriseDiskSlow
        expr: histogram_quantile(0.99, rate(reprise_disk_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Syncs on {{ $labels.instance }} take over 100 ms at the 99th percentile.
          description: >-
            Producers wait for them. Find out what else uses the disk, or get a faster one.

      - alert: RepriseLoopBusy
        expr: rate(reprise_loop_busy_seconds_total[5m]) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The event loop of {{ $labels.instance }} is busy over 80 % of the time.
          description: >-
            More cores will not help, unless the node is short of CPU. Let producers send larger batches,
            or add nodes and run `reprise cluster rebalance`.

      - alert: RepriseCertificateExpiring
        expr: reprise_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} has less than 14 days left.
          description: >-
            Replace the files of --tls-cert and --tls-key, or of --tls-ca, and drop authorities that are no
            longer used. No restart is needed.

      - alert: RepriseCertificateExpiryImminent
        expr: reprise_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} has less than 2 days left.
          description: >-
            Replace the files of --tls-cert and --tls-key, or of --tls-ca, and drop authorities that are no
            longer used. No restart is needed.

      - alert: RepriseAuditLinesDropped
        expr: increase(reprise_audit_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The audit log of {{ $labels.instance }} has left out {{ $labels.event }} lines.
          description: >-
            Look for a client that floods the node in the lines that were written. Otherwise check that the
            audit log can be written, and that its reader keeps up.

      - alert: RepriseTransactionStuck
        expr: reprise_transaction_oldest_age_seconds > 120
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A transaction on {{ $labels.instance }} holds back readers of committed records.
          description: >-
            Find it with `reprise transaction list`. Abort it if it is Ongoing. Otherwise see which of its
            partitions has no leader.

      - alert: RepriseCompactionStalled
        expr: max without (partition) (reprise_partition_compaction_stalled) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Compaction of {{ $labels.topic }} is stalled on {{ $labels.instance }}.
          description: >-
            `reprise cluster status` and the node's log say why.

      - alert: RepriseCompactionBehind
        expr: |
          max without (partition) (
            reprise_partition_dirty_bytes > 2 * reprise_partition_clean_bytes + 2^30
            and deriv(reprise_partition_dirty_bytes[15m]) > 0
            and reprise_partition_leader == 1
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Compaction of {{ $labels.topic }} falls behind on {{ $labels.instance }}.
          description: >-
            Raise --clean-rate, or look for an open transaction or a long min.compaction.lag.ms.

      - alert: RepriseGroupFallingBehind
        expr: reprise_group_lag_records > 1000 and delta(reprise_group_lag_records[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The lag of consumer group {{ $labels.group }} keeps growing.
          description: >-
            See with `reprise group describe` whether its members run, and add some. Delete the group if it is
            no longer used.

      - alert: RepriseShareRecordsDropped
        expr: max without (action) (increase(reprise_share_records_total{action="drop"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A share group has given up records on {{ $labels.instance }}, and has no dead-letter topic.
          description: >-
            The log line `share group dropped records` names the group, the partition and the offsets. Give the group
            a dead-letter topic with the config errors.deadletterqueue.topic.name.

      - alert: RepriseDeadLettersBlocked
        expr: reprise_share_blocked_dead_letters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Dead letters of a share group cannot be written on {{ $labels.instance }}.
          description: >-
            The log line `dead letters cannot be written` names the group and the reason. No letter is lost, but
            the group stops in a partition once the letters there reach its limit of records in flight.
