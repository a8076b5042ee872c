# How Prometheus scrapes a cluster; see docs/monitoring.md. This makes the key:
# cairn admin key create prometheus --grant monitoring --out cairn.key

rule_files: [alerts.yml]

scrape_configs:
  - job_name: cairn
    scrape_interval: 15s
    basic_auth:
      username: prometheus
      password_file: cairn.key
    static_configs:
      # Every node and gateway at the port of its HTTP API. Masters and chunkservers without one are at their node port, 7070.
      - targets: [127.0.0.1:7080]
    # With TLS. The file is tls/ca.pem of the data directory of any node; leave it out if the system trusts the certificates.
    #scheme: https
    #tls_config: { ca_file: cairn-ca.pem }
