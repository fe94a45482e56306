# Allows only Prometheus to connect: the endpoint has no authentication unless -web.config.file sets it up.
# Restrict the namespace to that of your Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: outbox-relay
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: outbox-relay
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
      ports:
        - port: http
