# Prometheus alert rules for `promtact gates watch --metrics`. Name the scrape job promtact-watch.
groups:
  - name: promtact-watch
    rules:
      - alert: ServerOutage
        expr: increase(promtact_watch_probe_outages_total{server!="restarting"}[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "The server failed its probe. Its state was: {{ $labels.server }}."}
      # A server that shuts down refuses probes for some seconds before its restart shows.
      - alert: ServerOutageNow
        expr: >-
          promtact_watch_probe_outage_seconds > 15
          unless (promtact_watch_server_up == 0 or increase(promtact_watch_restarts_total[2m]) > 0)
        labels: {severity: critical}
        annotations: {summary: "The server is failing its probe now."}
      # The history shows that the probe is right, even if the watch has restarted since.
      - alert: ServerUnreachable
        expr: promtact_watch_probe_up == 0 and max_over_time(promtact_watch_probe_up[1d]) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The server has failed its probe for a minute."}
      # A probe may need no disk, or reach another server, so this does not depend on it.
      - alert: ServerHung
        expr: promtact_watch_hang_seconds > 0 or increase(promtact_watch_hangs_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "The server or its storage made no progress: {{ $labels.wait }}."}
      - alert: ProbeNeverSucceeded
        expr: promtact_watch_probe_successes_total == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The probe is wrong, or the server was down before the watch began."}
      - alert: ServerStalled
        expr: increase(promtact_watch_outages_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The server stalled, and waited for {{ $labels.wait }}."}
      - alert: ServerStalledNow
        expr: promtact_watch_unfinished_seconds > 1 and promtact_watch_server_up == 1
        labels: {severity: warning}
        annotations: {summary: "A thread of the server is blocked now."}
      - alert: ServerSyncsSlow
        expr: >-
          increase(promtact_watch_slow_calls_total[10m]) >= 3
          > (sum without (call) (increase(promtact_watch_sync_duration_seconds_count[10m])) > 0) / 100
        labels: {severity: warning}
        annotations: {summary: "More than 1 sync in 100 is slow."}
      - alert: ServerCallsFail
        expr: increase(promtact_watch_failed_calls_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "The storage or a limit fails calls of the server."}
      - alert: ServerCrashed
        expr: increase(promtact_watch_crashes_total[5m]) > 0
        labels: {severity: critical}
        annotations: {summary: "A process of the server crashed or was killed."}
      - alert: ServerDown
        expr: promtact_watch_server_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The server has no process."}
      - alert: WatchIncomplete
        expr: >-
          promtact_watch_traced == 0
          or increase(promtact_watch_untimed_calls_total[5m]) > 0
          or increase(promtact_watch_blind_seconds_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The watch could not time everything, so it may miss stalls."}
      - alert: WatchDown
        expr: up{job="promtact-watch"} == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The watch does not answer."}
