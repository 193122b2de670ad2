# For `promtool test rules`. Each series is healthy for 20 minutes, and then shows its problem.
rule_files: [../../examples/watch/alerts.yml]
evaluation_interval: 10s
tests:
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_outages_total{wait="memory"}', values: 0x19 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerStalled", severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_unfinished_seconds', values: 0.02x19 30x10}
      - {series: 'promtact_watch_server_up', values: 1x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerStalledNow", severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_slow_calls_total', values: 0+5x19 200+100x10}
      - {series: 'promtact_watch_sync_duration_seconds_count{call="fsync"}', values: 0+1000x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerSyncsSlow", severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_failed_calls_total', values: 0x19 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerCallsFail", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_crashes_total', values: 0x19 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerCrashed", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_server_up', values: 1x19 0x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerDown", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_blind_seconds_total', values: 0x19 2x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="WatchIncomplete", severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'up{job="promtact-watch"}', values: 1x19 0x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="WatchDown", severity="warning"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_probe_outages_total{server="sleeping"}', values: 0x19 1x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerOutage", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_probe_outage_seconds', values: 0x19 20x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerOutageNow", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_probe_up', values: 1x19 0x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ServerUnreachable", severity="critical"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_probe_up', values: _x20 0x10}
      - {series: 'promtact_watch_probe_successes_total', values: _x20 0x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: [{labels: '{alertname="ProbeNeverSucceeded", severity="warning"}', value: 1}]
  # A hang pages while it lasts and after it has ended, although the probe succeeds.
  - interval: 1m
    input_series:
      - {series: 'promtact_watch_probe_up', values: 1x30}
      - {series: 'promtact_watch_hang_seconds{wait="device"}', values: 0x19 30 90 0x8}
      - {series: 'promtact_watch_hangs_total{wait="device"}', values: 0x21 1x8}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 19m}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 21m
        exp_samples: [{labels: '{alertname="ServerHung", severity="critical"}', value: 1}]
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 24m
        exp_samples: [{labels: '{alertname="ServerHung", severity="critical"}', value: 1}]
      - {expr: ALERTS, eval_time: 29m}
  # A restart of 40 s pages nobody.
  - interval: 10s
    input_series:
      - {series: 'promtact_watch_server_up', values: 1x20 1 0 1x20}
      - {series: 'promtact_watch_restarts_total', values: 0x22 1x20}
      - {series: 'promtact_watch_probe_up', values: 1x20 0x3 1x18}
      - {series: 'promtact_watch_probe_outage_seconds', values: 0x20 9+10x3 0x18}
      - {series: 'promtact_watch_probe_outages_total{server="restarting"}', values: 0x24 1x18}
      - {series: 'promtact_watch_outages_total{wait="absent"}', values: 0x24 1x18}
    promql_expr_test:
      - expr: count by (severity) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 7m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
