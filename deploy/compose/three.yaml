# Three nodes on one machine, to see what a cluster does when one of them fails:
# CAIRN_ACCESS_KEY=NAME CAIRN_SECRET_KEY=SECRET docker compose -f three.yaml up -d
# Each node serves S3 and the HTTP API: n1 at ports 9000 and 7080 of localhost, n2 at 9001 and 7081, n3 at 9002 and 7082.
name: cairn-three

x-node: &node
  image: cairn:${CAIRN_VERSION:-0.3.0}
  entrypoint: [cairn-member]
  command: []
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:7080/readyz"]
    interval: 10s
    start_period: 1m
  stop_grace_period: 1m
  restart: unless-stopped

x-environment: &environment
  CAIRN_MASTERS: http://n1:7070,http://n2:7070,http://n3:7070
  CAIRN_ACCESS_KEY: ${CAIRN_ACCESS_KEY:?the access key that the cluster begins with}
  CAIRN_SECRET_KEY: ${CAIRN_SECRET_KEY:?its secret, of 8 characters or more}
  CAIRN_NEW_CLUSTER: on-request
  # No load balancer has to notice that a node stops.
  CAIRN_SHUTDOWN_DELAY: 0

services:
  # Asks for a new cluster at the first `up`, and again only after `down`: the container remembers that it has, also if the volumes are lost.
  first-start:
    image: cairn:${CAIRN_VERSION:-0.3.0}
    entrypoint: [sh, -ec]
    command: ["[ -e /tmp/asked ] || [ -e /data/node.json ] || touch /data/new-cluster; touch /tmp/asked"]
    network_mode: none
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes: ["n1:/data"]
  n1:
    <<: *node
    depends_on:
      first-start: { condition: service_completed_successfully }
    environment:
      <<: *environment
      CAIRN_NAME: n1
      CAIRN_ADVERTISE: http://n1:7070
      CAIRN_EXEC: docker exec cairn-three-n1-1
    ports: ["127.0.0.1:7080:7080", "127.0.0.1:9000:9000"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    environment:
      <<: *environment
      CAIRN_NAME: n2
      CAIRN_ADVERTISE: http://n2:7070
      CAIRN_EXEC: docker exec cairn-three-n2-1
    ports: ["127.0.0.1:7081:7080", "127.0.0.1:9001:9000"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    environment:
      <<: *environment
      CAIRN_NAME: n3
      CAIRN_ADVERTISE: http://n3:7070
      CAIRN_EXEC: docker exec cairn-three-n3-1
    ports: ["127.0.0.1:7082:7080", "127.0.0.1:9002:9000"]
    volumes: ["n3:/data"]

volumes:
  n1:
  n2:
  n3:
