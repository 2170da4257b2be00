# Prometheus alert rules for Mosaik. See operations/monitoring.md#alerts.
groups:
  - name: mosaik
    rules:
      - alert: MosaikUnhealthy
        expr: max by (network, code) (mosaik_health_findings{level="unhealthy"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A part of the network does not work ({{ $labels.code }}). Run 'mosaik status' for the cause and the fix.

      - alert: MosaikDegraded
        expr: max by (network, code) (mosaik_health_findings{level="degraded", code!~"bootstrap-pending|migration-pending|migration-sealed|no-worker|replicas-mismatch|single-zone|voters-missing"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The network is degraded ({{ $labels.code }}). Run 'mosaik status' for the cause and the fix.

      - alert: MosaikDeploymentStuck
        expr: max by (network, code) (mosaik_health_findings{level="degraded", code=~"bootstrap-pending|migration-pending|migration-sealed|no-worker|replicas-mismatch|single-zone|voters-missing"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A deployment has not finished ({{ $labels.code }}). Run 'mosaik status' for the cause and the fix.

      - alert: MosaikClusterIdMissing
        expr: max by (network) (mosaik_health_findings{code="cluster-id-missing"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: Replicas without their volumes would start empty. Set the cluster id that 'mosaik status' shows.

      - alert: MosaikAbsent
        expr: max by (network) (max_over_time(mosaik_health_level[1d])) unless max by (network) (mosaik_health_level)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No node of the network reports its health. All replicas are down or cannot be scraped.

      - alert: MosaikWritesRefused
        expr: sum by (network, name) (increase(mosaik_quota_refusals[5m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Writes to {{ $labels.name }} are refused because of a quota. Run 'mosaik status' for the cause and the fix.

      - alert: MosaikWritesRolledBack
        expr: sum by (network, name) (increase(mosaik_groups_raft_rollbacks[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Committed writes of {{ $labels.name }} were rolled back after a partition or a restore.

      - alert: MosaikDeadLetters
        expr: max by (network, messaging_destination_name, messaging_consumer_group_name) (delta(mosaik_jobs_backlog{state="dead"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Jobs of {{ $labels.messaging_destination_name }} have failed permanently. Inspect them with 'mosaik jobs dead'.

      - alert: MosaikMessagesDropped
        expr: sum by (network, name) (increase(mosaik_streams_producer_items_dropped[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Slow consumers of {{ $labels.name }} have missed messages.

      - alert: MosaikMessagesGivenUp
        expr: sum by (network, name, subscription) (increase(mosaik_streams_shared_abandoned[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: The shared subscription {{ $labels.subscription }} of {{ $labels.name }} has given up messages. Warning 3400 names the cause.

      - alert: MosaikCacheUnconfirmed
        expr: sum by (network, cache) (increase(mosaik_collections_cache_unconfirmed[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A node does not confirm writes to the cache {{ $labels.cache }}, and may serve stale values.

      - alert: MosaikCallsFailing
        expr: >
          sum by (network, function) (rate(mosaik_functions_calls{role="caller", outcome=~"failed|not_started|unknown"}[5m]))
          > 0.05 * sum by (network, function) (rate(mosaik_functions_calls{role="caller"}[5m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 5% of the calls of {{ $labels.function }} fail. Its handlers throw, are overloaded or are missing.

      - alert: MosaikTransactionsSlow
        expr: histogram_quantile(0.9, sum by (network, name, le) (rate(mosaik_collections_table_transaction_duration_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A tenth of the transactions of {{ $labels.name }} take over a second. Compare their conflicts and the commit latency.
