apiVersion: v2
name: reprise
description: A replicated message broker that speaks Kafka's protocol
type: application
kubeVersion: ">=1.25.0-0"
home: https://github.com/reprise-mq/reprise
# `make dist` replaces the rest of this file by the version of the build.
version: 0.0.0-dev
