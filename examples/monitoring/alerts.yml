# Prometheus alert rules for Frond's /metrics. Add this file to `rule_files` in prometheus.yml.
groups:
  - name: frond-links
    rules:
      - alert: FrondLinkDown
        expr: frond_link_up == 0 and frond_link_enabled == 1 and frond_link_required == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.server_name }} has no working link to {{ $labels.url }}"
          description: "`frond links` on that server shows the cause."
      - alert: FrondRequiredLinkDown
        expr: frond_link_up == 0 and frond_link_enabled == 1 and frond_link_required == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.server_name }} has no working link to {{ $labels.url }}, which is required"
          description: "`frond links` on that server shows the cause."
      - alert: FrondLinkFlapping
        expr: increase(frond_link_flaps_total[15m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "The link from {{ $labels.server_name }} to {{ $labels.url }} keeps going down"
      - alert: FrondDuplicateServerName
        expr: max_over_time(frond_link_duplicate_name[5m]) > 0 or max_over_time(frond_leaf_duplicate_names[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.server_name }} reports two leaf nodes with the same server_name"
          description: "They keep replacing each other. The hub's log has both addresses."
      - alert: FrondLinkDroppingMessages
        expr: increase(frond_link_dropped_messages_total[5m]) > 0 or increase(frond_leaf_dropped_messages_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.server_name }} drops messages because a link is too slow"
      - alert: FrondLinkUnconfirmedMessages
        expr: increase(frond_link_unconfirmed_messages_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.server_name }} may have lost messages when its link to {{ $labels.url }} ended"
      - alert: FrondSpoolUnavailable
        expr: frond_link_spool_full == 1 or frond_link_spool_failing == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A spool of {{ $labels.server_name }} is full or cannot be written"
      # A server that was off for longer than max_age discards before its first scrape. The counter then
      # appears with a value, and does not increase. Damaged files are also found at the start.
      - alert: FrondSpoolDiscarding
        expr: increase(frond_link_spool_discarded_messages_total{reason!="no_interest"}[5m]) > 0 or (frond_link_spool_discarded_messages_total{reason!="no_interest"} > 0 unless frond_link_spool_discarded_messages_total offset 5m)
        labels: { severity: critical }
        annotations:
          summary: "A spool of {{ $labels.server_name }} has lost messages ({{ $labels.reason }})"
      - alert: FrondSpoolDiscardingUnwanted
        expr: increase(frond_link_spool_discarded_messages_total{reason="no_interest"}[5m]) > 0
        labels: { severity: info }
        annotations:
          summary: "A spool of {{ $labels.server_name }} discards messages that have no subscriber"
      - alert: FrondSpoolWillDiscard
        expr: frond_link_spool_discards_in_seconds < 6 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A spool of {{ $labels.server_name }} begins to discard in {{ $value | humanizeDuration }}"
      - alert: FrondSpoolBacklogOld
        expr: frond_link_spool_oldest_age_seconds > 3600
        labels: { severity: warning }
        annotations:
          summary: "A message has waited {{ $value | humanizeDuration }} in a spool of {{ $labels.server_name }}"
  - name: frond-devices
    rules:
      # Several cluster members can remember one device, so both rules combine their series.
      - alert: FrondDeviceOffline
        # While `frond fleet serve` cannot read a device's state, the last known one counts.
        expr: (max by (account, name) (frond_device_up) or (max by (account, name) (last_over_time(frond_device_up[1d]) and on (job, instance) frond_fleet_complete == 0))) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The device {{ $labels.name }}{{ with $labels.account }} of account {{ . }}{{ end }} is offline"
          description: "`frond fleet --offline` shows the cause. `frond fleet forget` retires a device. If the alert names an account, run it on the hub, with `-c FILE`."
      - alert: FrondRosterIncomplete
        expr: max(frond_roster_missing_members) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A cluster member is missing, so its offline devices raise no alert"
          description: "On each other member, `frond fleet -c FILE` names it, and `frond fleet forget NAME -c FILE` retires it."
      - alert: FrondDeviceCredentialsExpiring
        expr: max by (account, name) (frond_device_credentials_left_seconds) < 14 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The JWT or certificate of {{ $labels.name }} has less than 14 days left"
  # For the metrics of `frond fleet serve`.
  - name: frond-fleet
    rules:
      - alert: FrondFleetIncomplete
        expr: frond_fleet_complete == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The fleet's hub is down, or cannot report on all devices"
          description: "`frond fleet` shows the cause. Until then, the faults of those devices raise no alert."
      - alert: FrondFleetHubProblem
        expr: frond_fleet_problem == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The fleet's hub has the problem {{ $labels.code }}{{ with $labels.server_name }} on {{ . }}{{ end }}"
          description: "{{ $labels.remedy }}. `frond fleet` has the details."
      # The problem "discards" lasts as long as the device's count, so this rule watches the count instead.
      - alert: FrondDeviceDiscarding
        expr: increase(frond_device_discarded_messages[1h]) > 0 or (frond_device_discarded_messages > 0 unless frond_device_discarded_messages offset 1h)
        labels: { severity: critical }
        annotations:
          summary: "The device {{ $labels.name }} has lost readings or commands"
          description: "`frond fleet` shows the causes."
      - alert: FrondDeviceProblem
        expr: frond_device_problem{code!~"discards|credentials_expiring"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The device {{ $labels.name }} has the problem {{ $labels.code }}"
          description: "{{ $labels.remedy }}. `frond fleet` has the details."
      # The next three rules need `serve --readings`.
      - alert: FrondSensorSilent
        expr: frond_device_silent_sensors > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The device {{ $labels.name }} has {{ $value }} silent sensors"
          description: "`frond fleet readings` names them."
      - alert: FrondDeviceWithoutReadings
        expr: frond_device_last_reading_age_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The last reading of {{ $labels.name }} is over an hour old"
      - alert: FrondSensorsUnchecked
        expr: frond_fleet_sensors_checked == 0 or max(frond_device_unchecked_subjects) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Some sensors cannot be checked, so their silence raises no alert"
          description: "`frond fleet ls --silent 1h` shows the cause."
  - name: frond-jetstream
    rules:
      - alert: FrondOriginUnreachable
        expr: frond_sourcing_unreachable == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Stream {{ $labels.stream }} on {{ $labels.server_name }} cannot reach {{ $labels.origin }}"
      - alert: FrondMirrorDiverged
        expr: frond_sourcing_diverged == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Mirror {{ $labels.stream }} on {{ $labels.server_name }} has old values, because {{ $labels.origin }} was restored or recreated"
      - alert: FrondSourcingLag
        expr: frond_sourcing_lag_messages > 10000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Stream {{ $labels.stream }} on {{ $labels.server_name }} is {{ $value }} messages behind {{ $labels.origin }}"
  - name: frond-server
    rules:
      - alert: FrondScrapeFailing
        expr: up{job=~"frond|frond-fleet"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer /metrics"
      - alert: FrondUnhealthy
        expr: gnatsd_healthz_status != 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} fails /healthz"
      - alert: FrondSlowConsumers
        expr: increase(gnatsd_varz_slow_consumers[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reported slow consumers"
      - alert: FrondEventLoopDelayed
        expr: frond_event_loop_delay_p99_seconds > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.server_name }} is overloaded and delays messages by more than 100 ms"
      - alert: FrondHeapNearLimit
        expr: frond_heap_used_bytes / frond_heap_limit_bytes > 0.85
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.server_name }} uses more than 85% of its heap limit"
