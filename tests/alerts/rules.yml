# eng/scenarios/alerts runs these tests. Each check lists all alerts that fire at that time.
rule_files: [../../docs/alerts.yaml]
tests:
  - name: A lost quorum alerts once for all replicas, and an election does not alert
    interval: 1m
    input_series:
      - series: mosaik_health_findings{network="n", instance="a", code="quorum-lost", level="unhealthy"}
        values: 0 1 0 1 1 1 0
      - series: mosaik_health_findings{network="n", instance="b", code="quorum-lost", level="unhealthy"}
        values: 0 1 0 1 1 1 0
    promql_expr_test:
      - { expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="MosaikUnhealthy"}', value: 1 }] }
      - { expr: *firing, eval_time: 6m, exp_samples: [] }

  - name: Failing jobs alert, and a notice does not
    interval: 1m
    input_series:
      - series: mosaik_health_findings{network="n", instance="a", code="jobs-failing", level="degraded"}
        values: 1+0x20 0
      - series: mosaik_health_findings{network="n", instance="a", code="renamed-type", level="notice"}
        values: 1+0x21
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - { expr: *firing, eval_time: 2m, exp_samples: [{ labels: '{alertname="MosaikDegraded"}', value: 1 }] }
      - { expr: *firing, eval_time: 20m, exp_samples: [{ labels: '{alertname="MosaikDegraded"}', value: 1 }] }
      - { expr: *firing, eval_time: 21m, exp_samples: [] }

  - name: A missing cluster id alerts after an hour, although its finding is a notice
    interval: 1m
    input_series:
      - series: mosaik_health_findings{network="n", instance="a", code="cluster-id-missing", level="notice"}
        values: 1+0x60 0
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - { expr: *firing, eval_time: 60m, exp_samples: [{ labels: '{alertname="MosaikClusterIdMissing"}', value: 1 }] }
      - { expr: *firing, eval_time: 61m, exp_samples: [] }

  - name: A rolling update alerts only if it does not finish
    interval: 1m
    input_series:
      - series: mosaik_health_findings{network="n", instance="a", code="voters-missing", level="degraded"}
        values: 1+0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - { expr: *firing, eval_time: 15m, exp_samples: [{ labels: '{alertname="MosaikDeploymentStuck"}', value: 1 }] }

  - name: A replaced replica does not alert, but the loss of all replicas does
    interval: 1m
    input_series:
      - series: mosaik_health_level{network="n", instance="a"}
        values: 0 0 stale
      - series: mosaik_health_level{network="n", instance="b"}
        values: _ _ 0+0x8 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - { expr: *firing, eval_time: 14m, exp_samples: [{ labels: '{alertname="MosaikAbsent"}', value: 1 }] }

  - name: New dead letters alert, and old dead letters do not
    interval: 1m
    input_series:
      - series: mosaik_jobs_backlog{network="n", state="dead"}
        values: 3+0x5 4+0x20
      - series: mosaik_jobs_backlog{network="n", state="waiting"}
        values: 0+9x26
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [] }
      - { expr: *firing, eval_time: 7m, exp_samples: [{ labels: '{alertname="MosaikDeadLetters"}', value: 1 }] }
      - { expr: *firing, eval_time: 25m, exp_samples: [] }

  - name: Unconfirmed cache writes alert only if they continue
    interval: 1m
    input_series:
      - series: mosaik_collections_cache_unconfirmed{network="n"}
        values: 0 1+0x10 2+1x15
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - { expr: *firing, eval_time: 24m, exp_samples: [{ labels: '{alertname="MosaikCacheUnconfirmed"}', value: 1 }] }

  - name: Refused writes alert, and a restart does not
    interval: 1m
    input_series:
      - series: mosaik_quota_refusals{network="n"}
        values: 5 5 0 0 1+0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="MosaikWritesRefused"}', value: 1 }] }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: Rollbacks alert, and a restart does not
    interval: 1m
    input_series:
      - series: mosaik_groups_raft_rollbacks{network="n"}
        values: 5 5 0 0 1+0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="MosaikWritesRolledBack"}', value: 1 }] }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: Dropped messages alert, and a restart does not
    interval: 1m
    input_series:
      - series: mosaik_streams_producer_items_dropped{network="n"}
        values: 5 5 0 0 1+0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="MosaikMessagesDropped"}', value: 1 }] }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: One message that a shared subscription gives up alerts, and a restart does not
    interval: 1m
    input_series:
      - series: mosaik_streams_shared_abandoned{network="n", subscription="alerts"}
        values: 5 5 0 0 1+0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="MosaikMessagesGivenUp"}', value: 1 }] }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: Failed calls alert, and typed errors do not
    interval: 1m
    input_series:
      - series: mosaik_functions_calls{network="n", instance="a", function="quote", role="caller", outcome="error"}
        values: 0+100x40
      - series: mosaik_functions_calls{network="n", instance="a", function="quote", role="caller", outcome="not_started"}
        values: 0+1x20 20+20x19
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
      - { expr: *firing, eval_time: 40m, exp_samples: [{ labels: '{alertname="MosaikCallsFailing"}', value: 1 }] }

  - name: Slow transactions alert
    interval: 1m
    input_series:
      - series: mosaik_collections_table_transaction_duration_bucket{network="n", name="main", le="1"}
        values: 0+100x20 2000+50x19
      - series: mosaik_collections_table_transaction_duration_bucket{network="n", name="main", le="2.5"}
        values: 0+100x40
      - series: mosaik_collections_table_transaction_duration_bucket{network="n", name="main", le="+Inf"}
        values: 0+100x40
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
      - { expr: *firing, eval_time: 40m, exp_samples: [{ labels: '{alertname="MosaikTransactionsSlow"}', value: 1 }] }
