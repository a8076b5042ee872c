# One node: CAIRN_ACCESS_KEY=NAME CAIRN_SECRET_KEY=SECRET docker compose -f one.yaml up -d
# S3 is then at http://localhost:9000, the HTTP API at http://localhost:7080.
name: cairn

services:
  cairn:
    image: cairn:${CAIRN_VERSION:-0.3.0}
    environment:
      CAIRN_FIRST_ACCESS_KEY: ${CAIRN_ACCESS_KEY:?the access key that the cluster begins with}
      CAIRN_FIRST_SECRET_KEY: ${CAIRN_SECRET_KEY:?its secret, of 8 characters or more}
      CAIRN_FIRST_BUCKETS: ${CAIRN_BUCKETS:-}
      # No load balancer has to notice that the node stops.
      CAIRN_SHUTDOWN_DELAY: 0
    ports:
      - 127.0.0.1:7080:7080
      - 127.0.0.1:9000:9000
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:7080/readyz"]
      interval: 10s
      start_period: 30s
    stop_grace_period: 1m
    restart: unless-stopped

volumes:
  data:
