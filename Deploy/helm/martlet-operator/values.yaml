# One replica is elected. Another takes over within leaseSeconds if it fails.
replicas: 2
leaseSeconds: 15

# The namespaces of the Clusters and of their teams. The operator gets no rights in any other.
# An empty list means all namespaces.
watchNamespaces: []

# How often each resource is compared with its cluster, to undo changes that were made by other means.
resyncSeconds: 120

# Leaves the user and group IDs of the operator's and the nodes' Pods to OpenShift.
openshift: false

clusterDomain: cluster.local
logLevel: info

# Lets the standard roles `edit` and `admin` manage Keyspaces, Topics and Users, and `view` read all kinds.
aggregateRoles: true

image:
  # Where `make operator-image PUSH=1` put the image. Only the charts of a release have a default.
  repository: ""
  # By default the chart's appVersion.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {cpu: "1", memory: 512Mi}

podTemplate:
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # Variables of the operator itself, such as MARTLET_USE_PROXY and HTTPS_PROXY.
  env: []
