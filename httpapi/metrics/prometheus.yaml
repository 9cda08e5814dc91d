# Prometheus configuration for the cluster in docker-compose.yml. docs/operations/production.md has one for a cluster with TLS and logins.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: holt
    metrics_path: /metrics
    static_configs:
      - targets: ["holt-1:7070", "holt-2:7070", "holt-3:7070"]
  # Optional members. No alert fires when one of them is gone.
  - job_name: holt-observers
    metrics_path: /metrics
    dns_sd_configs:
      - names: [holt-4]
        type: A
        port: 7070
        refresh_interval: 15s
