# Alert rules for clusters that Prometheus scrapes as deploy/packaging/examples/prometheus.yml shows. Each says what to type next.
# Metrics of a cluster come from every process that is scraped, so the rules take `max by (job, …)` of them.
groups:
  - name: cairn-up
    rules:
      - alert: CairnNodeDown
        expr: up{job=~"cairn(/.*)?"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: See there why the process does not run or cannot be reached. Type `journalctl -u cairn -e`.
      - alert: CairnGone
        expr: max by (job) (max_over_time(up{job=~"cairn(/.*)?"}[1d])) unless max by (job) (up{job=~"cairn(/.*)?"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus finds no process of {{ $labels.job }} any more, so no other alert can fire
          description: If the cluster was removed, this ends after a day. On Kubernetes, type `kubectl get pods -A -l app.kubernetes.io/name=cairn`.
      - alert: CairnNoLeader
        expr: max by (job) (cairn_cluster_reachable) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No master leads, so nothing can be written
          description: A majority of the masters must run and reach each other. Type `cairn doctor` on any machine of the cluster.
      - alert: CairnCutOff
        expr: cairn_cluster_reachable == 0 and on (job) max by (job) (cairn_cluster_reachable) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not reach the masters, and others do"
          description: Its network or certificates are the cause. Type `cairn doctor` on that machine.
      - alert: CairnMasterDown
        expr: max by (job) (cairn_cluster_voters - cairn_cluster_voters_up) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A voting master is down
          description: If a majority is down, nothing can be written. Type `cairn admin master ls` to see which one to start.
      - alert: CairnNodeSilent
        expr: max by (job, node) (cairn_node_up) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The chunkserver of {{ $labels.node }} is silent
          description: Start it, or let its chunks be restored on others, which begins after ten minutes. Type `cairn admin status` to see how far that is.
      - alert: CairnFindings
        expr: max by (job) (cairn_cluster_alarms) > 0
        for: 30m
        labels: { severity: info }
        annotations:
          summary: The cluster has findings that need an operator
          description: Type `cairn admin status`, which lists them with what to do.

  - name: cairn-data
    rules:
      - alert: CairnChunksLost
        expr: max by (job) (cairn_cluster_lost_chunks) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} chunks have no intact replica on any node that answers"
          description: Bring back nodes or disks that are down, for they may have them. Type `cairn admin damaged` for a list of the files.
      - alert: CairnBackupFails
        expr: max by (job) (cairn_cluster_backup_ok) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The automatic backup of the masters' state fails or is overdue
          description: Type `cairn admin status`, which says why. Until it works again, make one with `cairn admin backup FILE`.
      - alert: CairnDiskFailed
        expr: (max by (job, node, disk) (cairn_disk_up) == 0) unless on (job, node) (max by (job, node) (cairn_node_up) == 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Disk {{ $labels.disk }} of {{ $labels.node }} is out of service
          description: It has failed or is not mounted. Type `cairn admin status` for the reason.
      - alert: CairnChunksMissing
        expr: max by (job, node) (cairn_node_missing_chunks) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has lacked {{ $value }} replicas for hours"
          description: Repair does not finish. Type `cairn admin audit`, which lists chunks with too few replicas.
      - alert: CairnReplicasDamaged
        expr: max by (job, node, disk) (increase(cairn_disk_damaged_total[1d])) > 0
        labels: { severity: warning }
        annotations:
          summary: Disk {{ $labels.disk }} of {{ $labels.node }} returned damaged data
          description: "The replicas are restored from others. If it happens again, replace the disk: type `cairn admin disk drain {{ $labels.node }} {{ $labels.disk }}`."
      - alert: CairnMemoryDamaged
        expr: increase(cairn_read_cache_damaged_total[1d]) > 0
        labels: { severity: critical }
        annotations:
          summary: Bytes have changed in the memory of {{ $labels.instance }}
          description: They were read again, but faulty memory can also damage uploads before they are hashed. Send clients to other gateways, and test that machine's memory. Type `journalctl -k -g 'EDAC|mce'` there to see whether the kernel knows the module.
      - alert: CairnScrubLate
        expr: time() - (max by (job, node, disk) (cairn_disk_verified_timestamp_seconds) > 0) > 60 * 86400
        for: 1d
        labels: { severity: info }
        annotations:
          summary: Disk {{ $labels.disk }} of {{ $labels.node }} has data that was not verified for two months
          description: Raise `scrub-rate` in /etc/cairn/server.toml there, and type `systemctl restart cairn`.

  - name: cairn-space
    rules:
      - alert: CairnFull
        expr: >-
          sum by (job) (max by (job, node, disk) (cairn_disk_free_bytes))
          / sum by (job) (max by (job, node, disk) (cairn_disk_size_bytes)) < 0.15
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the space is free"
          description: Add a disk or a node, or delete files. Type `cairn admin node ls` to see which nodes are full.
      - alert: CairnFullSoon
        expr: predict_linear(sum by (job) (max by (job, node, disk) (cairn_disk_free_bytes))[1d:10m], 7 * 86400) < 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: At the pace of the last day, all disks are full within a week
          description: The dashboard shows which buckets grow. Type `cairn du` to see where.
      - alert: CairnDiskFull
        expr: max by (job, node, disk) (cairn_disk_free_bytes) / max by (job, node, disk) (cairn_disk_size_bytes) < 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Disk {{ $labels.disk }} of {{ $labels.node }} is nearly full
          description: If others have space, lower the weight of the node. Type `cairn admin node set {{ $labels.node }} --weight GIB`.
      - alert: CairnMasterDiskFull
        expr: cairn_master_disk_free_bytes < clamp(cairn_master_disk_size_bytes / 20, 64 * 2^20, 8 * 2^30)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The data directory of {{ $labels.instance }} has only {{ $value | humanize1024 }}B free
          description: A full master takes no writes. Free space on that file system, or enlarge it. Type `cairn admin status`.

  - name: cairn-service
    rules:
      - alert: CairnErrors
        expr: >-
          (sum by (job, instance) (rate(cairn_gateway_requests_total{status=~"5.."}[5m]))
          or 0 * sum by (job, instance) (rate(cairn_gateway_requests_total[5m])))
          / sum by (job, instance) (rate(cairn_gateway_requests_total[5m])) > 0.01
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail at {{ $labels.instance }}"
          description: Type `cairn doctor`, which looks for the cause.
      - alert: CairnSlow
        expr: >-
          histogram_quantile(0.9, sum by (job, le) (rate(cairn_gateway_request_duration_seconds_bucket{class=~"list|delete"}[10m]))) > 2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: One in ten lists and deletes takes more than {{ $value | humanizeDuration }}
          description: Masters or their disks are slow or overloaded. Type `cairn admin status`, and see the dashboard for who causes it.
      - alert: CairnDiskSlow
        expr: max by (job, node, disk) (cairn_disk_slow) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Writes to disk {{ $labels.disk }} of {{ $labels.node }} take seconds
          description: New chunks go to other disks. If it stays slow, type `cairn admin disk drain {{ $labels.node }} {{ $labels.disk }}`.
      - alert: CairnShortage
        expr: increase(cairn_resource_shortages_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is short of {{ $labels.of }}, and refuses requests"
          description: The log has the command that raises the limit. Type `journalctl -u cairn -g 'too many|out of memory'`.
      - alert: CairnOpenFiles
        expr: process_open_fds{job=~"cairn(/.*)?"} / process_max_fds{job=~"cairn(/.*)?"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files and connections open that it may have"
          description: Allow it more before requests are refused. Type `systemctl edit cairn`, and set LimitNOFILE= under [Service].
      - alert: CairnCertificateExpires
        expr: cairn_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.port }} certificate of {{ $labels.instance }} expires within {{ $value | humanizeDuration }}
          description: Replace the files of `tls-cert` and `tls-key`, and type `systemctl reload cairn`. The cluster's own certificates are renewed automatically, so see the log if it is one of those.
