# helm install shop deploy/helm/outbox-relay -f my-values.yaml
#
# The options are those of outbox-relay -help and outbox-pruner -help, by their own names. No password belongs here;
# relay.txt and pruner.txt hold one each:
#
#   kubectl create secret generic outbox-relay --from-file=database-password=relay.txt
#   kubectl create secret generic outbox-pruner --from-file=database-password=pruner.txt

# No image is published yet: build one, and set repository and tag.
image:
  repository: ghcr.io/outbox-relay/outbox-relay
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# A second replica is a standby relay. It is not ready until it takes over.
replicas: 1

# Options of the relay. A Secret's files are in /run/secrets/outbox-relay.
relay:
  database.url: postgres://outbox_relay@postgres:5432/shop?sslmode=require
  database.password.file: /run/secrets/outbox-relay/database-password
  slot.name: outbox_relay
  publication.name: outbox_relay
  table.include.list: public.outbox
  bootstrap.servers: kafka:9092
  # The row limit follows max.request.size, and is 128M with a dead-letter topic. 16M fits the memory limit below:
  # max.row.size: 16M
  # Events for a topic that does not exist wait, unless the relay may create it:
  # topic.creation.enable: true
  # topic.creation.default.partitions: 12
  # topic.creation.default.replication.factor: 3
  log.format: json
# Name of an existing Secret with the password files.
relaySecret: outbox-relay

# The identity of the relay's and the pruner's pods. Without a name or create, it is the namespace's default account.
serviceAccount:
  create: false
  name: ""
  annotations: {} # for MSK IAM on EKS: eks.amazonaws.com/role-arn
# Environment of the relay, for example [{name: AWS_REGION, value: eu-west-1}].
env: []
envFrom: []

resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }
# Above the option shutdown.timeout (20s).
terminationGracePeriodSeconds: 30
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}

podDisruptionBudget:
  enabled: true
# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

pruner:
  enabled: false
  schedule: "17 3 * * *"
  # Name of an existing Secret with the password files.
  secret: outbox-pruner
  options:
    database.url: postgres://outbox_pruner@postgres:5432/shop?sslmode=require
    database.password.file: /run/secrets/outbox-pruner/database-password
    slot.name: outbox_relay
    publication.name: outbox_relay
    table.include.list: public.outbox
    retention: 168h
    log.format: json
  env: []
  envFrom: []
  resources:
    requests: { cpu: 50m, memory: 32Mi }
    limits: { memory: 128Mi }
