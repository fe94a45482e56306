apiVersion: v2
name: outbox-relay
description: CDC relay from a PostgreSQL outbox table to Kafka, with a pruner for delivered rows
type: application
version: 0.0.0-dev
appVersion: 0.0.0-dev
home: https://github.com/outbox-relay/outbox-relay
kubeVersion: ">=1.27.0-0"
