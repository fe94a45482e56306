apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-outbox-relay
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
    app.kubernetes.io/component: relay
spec:
  replicas: {{ .Values.replicas }}
  # A rolling update would never finish: the new pod is not ready while the old one holds the slot.
  strategy:
    type: Recreate
  selector:
    matchLabels: {{- include "outbox-relay.labels" . | nindent 6 }}
      app.kubernetes.io/component: relay
  template:
    metadata:
      labels: {{- include "outbox-relay.labels" . | nindent 8 }}
        app.kubernetes.io/component: relay
      annotations:
        # A changed option rolls the pod.
        checksum/options: {{ include "outbox-relay.options" .Values.relay | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      serviceAccountName: {{ include "outbox-relay.serviceAccount" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "outbox-relay.podSecurity" . | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: outbox-relay
          image: {{ include "outbox-relay.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["-config=/etc/outbox-relay/outbox-relay.conf"]
          ports:
            - name: http
              containerPort: 9290
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          {{- with .Values.env }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "outbox-relay.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/outbox-relay, readOnly: true }
            - { name: secrets, mountPath: /run/secrets/outbox-relay, readOnly: true }
      volumes:
        - name: config
          configMap:
            name: {{ .Release.Name }}-outbox-relay
        - name: secrets
          secret:
            secretName: {{ .Values.relaySecret }}
            defaultMode: 0440
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
