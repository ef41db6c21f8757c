apiVersion: v2
name: reprise
description: A replicated message broker that speaks Kafka's protocol
type: application
# `make dist` replaces both versions by that of the build.
version: 0.0.0-dev
appVersion: dev
kubeVersion: ">=1.25.0-0"
home: https://github.com/reprise-mq/reprise
