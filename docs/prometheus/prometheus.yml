# A Prometheus configuration for a cluster from "supnode init"; see docs/operating/monitoring.md.
# Paths are relative to this file.
rule_files: [alerts.yml]

scrape_configs:
  - job_name: supnode  # one job per cluster
    scrape_interval: 10s  # the default of a minute delays critical alerts
    scheme: https
    tls_config: {ca_file: ca.pem}
    authorization: {credentials_file: supnode.token}
    static_configs:
      - targets: [10.0.0.1:8101, 10.0.0.2:8101, 10.0.0.3:8101]  # every node, including agents
