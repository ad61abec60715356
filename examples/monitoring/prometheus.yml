# prometheus --config.file=examples/monitoring/prometheus.yml
rule_files: [alerts.yml]
scrape_configs:
  - job_name: frond
    scrape_interval: 15s
    # Without this, each reconnect of a leaf node makes new series, because its port is a label.
    params: { leafz: [names] }
    static_configs:
      - targets: ["127.0.0.1:8222"]
    # Beside the next job, drop the hub's roster, or each device raises two alerts:
    # metric_relabel_configs:
    #   - { source_labels: [__name__], regex: "frond_(devices?|roster)(_.*)?", action: drop }
  # For a fleet, scrape `frond fleet serve` as well, or instead:
  # - job_name: frond-fleet
  #   # A scrape reads the whole list. For 100,000 devices, set both times to 2m.
  #   scrape_interval: 1m
  #   scrape_timeout: 1m
  #   static_configs:
  #     - targets: ["127.0.0.1:8223"]
