{{- if .Values.pruner.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "outbox-relay.prunerName" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
    app.kubernetes.io/component: pruner
spec:
  schedule: {{ .Values.pruner.schedule | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      backoffLimit: 2
      # Exit codes 2 and 3: a retry does not help.
      podFailurePolicy:
        rules:
          - action: FailJob
            onPodConditions: [] # the schemas of Kubernetes 1.27 and 1.28 require the field
            onExitCodes: { operator: In, values: [2, 3] }
      template:
        metadata:
          labels: {{- include "outbox-relay.podLabels" (dict "root" . "component" "pruner") | nindent 12 }}
        spec:
          serviceAccountName: {{ include "outbox-relay.serviceAccount" . }}
          {{- include "outbox-relay.jobPod" . | nindent 10 }}
          containers:
            - name: outbox-pruner
              image: {{ include "outbox-relay.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [/usr/local/bin/outbox-pruner]
              args: ["-config=/etc/outbox-relay/outbox.conf", "-once"]
              {{- with .Values.pruner.env }}
              env: {{- toYaml . | nindent 16 }}
              {{- end }}
              {{- with .Values.pruner.envFrom }}
              envFrom: {{- toYaml . | nindent 16 }}
              {{- end }}
              resources: {{- toYaml .Values.pruner.resources | nindent 16 }}
              securityContext: {{- include "outbox-relay.containerSecurity" . | nindent 16 }}
              volumeMounts: {{- include "outbox-relay.jobMounts" . | nindent 16 }}
          volumes:
            - name: config
              configMap:
                name: {{ include "outbox-relay.name" . }}
            {{- include "outbox-relay.jobVolumes" . | nindent 12 }}
{{- end }}
