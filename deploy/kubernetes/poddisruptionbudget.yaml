# Allows every eviction. A standby relay is never ready, so any stricter budget would block the drain of the
# leader's node forever. An evicted relay shuts down gracefully, and events wait in PostgreSQL.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: outbox-relay
spec:
  maxUnavailable: 100%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: outbox-relay
      app.kubernetes.io/component: relay
