# A headless Service for scrapes and for kubectl port-forward service/outbox-relay 9290. It includes pods that are
# not ready, whose metrics matter most.
apiVersion: v1
kind: Service
metadata:
  name: outbox-relay
  labels: &labels
    app.kubernetes.io/name: outbox-relay
    app.kubernetes.io/component: relay
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - name: http
      port: 9290
      targetPort: http
