{{- if (.Values.setup).enabled }}
# Hooks run before the release's other objects are created or updated, so the Job has its own ConfigMap and account.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "outbox-relay.setupName" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  outbox.conf: | {{- include "outbox-relay.config" . | nindent 4 }}
{{- if (.Values.serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "outbox-relay.setupName" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- with .Values.serviceAccount.annotations }}{{ toYaml . | nindent 4 }}{{ end }}
automountServiceAccountToken: false
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "outbox-relay.setupName" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
    app.kubernetes.io/component: setup
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  ttlSecondsAfterFinished: 86400 # keeps the log of what it changed for a day
  backoffLimit: 4
  # Exit codes 2 and 3: a retry does not help.
  podFailurePolicy:
    rules:
      - action: FailJob
        onPodConditions: [] # the schemas of Kubernetes 1.27 and 1.28 require the field
        onExitCodes: { operator: In, values: [2, 3] }
  template:
    metadata:
      labels: {{- include "outbox-relay.podLabels" (dict "root" . "component" "setup") | nindent 8 }}
    spec:
      {{- if (.Values.serviceAccount).create }}
      serviceAccountName: {{ include "outbox-relay.setupName" . }}
      {{- else }}
      serviceAccountName: {{ include "outbox-relay.serviceAccount" . }}
      {{- end }}
      {{- include "outbox-relay.jobPod" . | nindent 6 }}
      containers:
        - name: outbox-setup
          image: {{ include "outbox-relay.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["-config=/etc/outbox-relay/outbox.conf", "-setup"]
          env:
            - name: OUTBOX_RELAY_SETUP_URL
              valueFrom:
                secretKeyRef: { name: {{ .Values.setup.secret | default "outbox-setup" }}, key: url }
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "outbox-relay.containerSecurity" . | nindent 12 }}
          volumeMounts: {{- include "outbox-relay.jobMounts" . | nindent 12 }}
      volumes:
        - name: config
          configMap:
            name: {{ include "outbox-relay.setupName" . }}
        {{- include "outbox-relay.jobVolumes" . | nindent 8 }}
{{- end }}
