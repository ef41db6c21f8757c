# One broker for other containers and for the host. A second container creates a topic and writes to it.
services:
  kafka:
    image: ${IMAGE}
    hostname: kafka
    ports: ["29093:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: HOST://0.0.0.0:9092,DOCKER://kafka:19092,CONTROLLER://kafka:9093
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:29093,DOCKER://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,DOCKER:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
    healthcheck:
      test: [CMD-SHELL, nc -z localhost 9092]
      interval: 3s
      retries: 40

  init:
    image: ${IMAGE}
    profiles: [init]
    depends_on:
      kafka: {condition: service_healthy}
    entrypoint: [/bin/bash, -ec]
    command:
      - |
        cd /opt/kafka/bin
        ./kafka-topics.sh --bootstrap-server kafka:19092 --create --if-not-exists --topic orders --partitions 2 --replication-factor 1
        echo 'from inside' | ./kafka-console-producer.sh --bootstrap-server kafka:19092 --topic orders
        ./kafka-broker-api-versions.sh --bootstrap-server kafka:19092
