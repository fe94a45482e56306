# The keys of values.yaml, which a template cannot read. The chart's notes report any other key.
#
# Where a key has a map or a list here, a value of another kind is reported and replaced by it. The kind of a null key is not checked.
image: { repository: null, tag: null, pullPolicy: null }
imagePullSecrets: null
replicas: null
relay: null
relaySecret: null
setup: { enabled: null, secret: null }
web: { tlsSecret: null, readinessProbe: {}, livenessProbe: {} }
serviceAccount: { create: null, name: null, annotations: {} }
env: []
envFrom: []
resources: null
terminationGracePeriodSeconds: null
podAnnotations: null
topologySpreadConstraints: []
podLabels: {}
nodeSelector: null
tolerations: null
affinity: null
priorityClassName: null
extraVolumes: []
extraVolumeMounts: []
podSecurityContext: {}
securityContext: {}
podDisruptionBudget: { enabled: null }
serviceMonitor: { enabled: null, interval: null, labels: null, endpoint: {} }
prometheusRule: { enabled: null, labels: {} }
pruner: { enabled: null, schedule: null, options: null, secret: null, env: [], envFrom: [], resources: null }

# Helm passes global to a subchart, and enabled is a subchart's usual condition.
global: null
enabled: null
