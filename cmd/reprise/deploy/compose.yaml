# Three nodes for development, without TLS or users:
#
#   docker compose -f cmd/reprise/deploy/compose.yaml up --build --wait
#
# Clients on the host bootstrap from 127.0.0.1:9092, and those in this network from reprise-1:9092.
# The schema registry is at http://127.0.0.1:8081 and http://reprise-1:8081.
name: reprise

x-node: &node
  build:
    context: ../../..
    dockerfile: cmd/reprise/deploy/Dockerfile
  command: [serve]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {nofile: 65536}
  healthcheck:
    test: [CMD, reprise, topic, list, --timeout, 4s]
    interval: 5s
    start_period: 90s

x-settings: &settings
  REPRISE_DATA: /data/node
  # The first listener is for this network, and the second for the host.
  REPRISE_LISTEN: 0.0.0.0:9092,0.0.0.0:19092
  REPRISE_INIT: "true"
  REPRISE_JOIN: reprise-1:9092,reprise-2:9092,reprise-3:9092
  REPRISE_SCHEMA_REGISTRY: 0.0.0.0:8081
  REPRISE_MONITOR: 0.0.0.0:9640
  REPRISE_INSECURE: "true"

services:
  reprise-1:
    <<: *node
    environment:
      <<: *settings
      REPRISE_ADVERTISE: reprise-1:9092,127.0.0.1:9092
    ports: ["127.0.0.1:9092:19092", "127.0.0.1:8081:8081", "127.0.0.1:9640:9640"]
    volumes: ["data-1:/data"]

  reprise-2:
    <<: *node
    environment:
      <<: *settings
      REPRISE_ADVERTISE: reprise-2:9092,127.0.0.1:9093
    ports: ["127.0.0.1:9093:19092", "127.0.0.1:8082:8081", "127.0.0.1:9641:9640"]
    volumes: ["data-2:/data"]

  reprise-3:
    <<: *node
    environment:
      <<: *settings
      REPRISE_ADVERTISE: reprise-3:9092,127.0.0.1:9094
    ports: ["127.0.0.1:9094:19092", "127.0.0.1:8083:8081", "127.0.0.1:9642:9640"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:
