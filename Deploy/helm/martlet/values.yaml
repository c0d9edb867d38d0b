# docs/operations/kubernetes.md explains how to use these values. Unknown keys are rejected.

# The number of nodes: 1, or 3 and more. Lowering it first moves the data off the last Pods.
replicas: 3

# Whether the installation founds a cluster if the volumes are empty. Upgrades and restarts never do.
bootstrap: true

image:
  # Where `make image PUSH=1` put the image. Only the charts of a release have a default.
  repository: ""
  # By default the chart's appVersion.
  tag: ""
  # Pins the image, as in sha256:0123...
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local
# Added to every resource.
commonLabels: {}

# Node settings from docs/reference/configuration.md, such as `log-level: debug`. Changing one restarts the
# Pods one at a time. The chart itself sets the names, addresses, listeners and certificates.
# With auth, Redis clients are served on port 6379; `resp: ""` turns that off. Without auth, set `resp: 0.0.0.0:6379`.
config:
  log-format: json

# Must be true to turn off tls or auth.
allowInsecure: false

# TLS for clients, and mutual TLS between nodes. By default the chart creates two CAs, with which the nodes
# issue and renew their own certificates. With Argo CD or `helm template`, set existingCASecret instead.
tls:
  # Cannot be changed after the installation.
  enabled: true
  # Further names in the server certificate.
  extraDNSNames: []
  # A Secret with the four files of `martlet certs init`.
  existingCASecret: ""
  # Your own certificates: Secrets with the keys tls.crt, tls.key and ca.crt. Give both or neither.
  existingSecret: ""
  existingPeerSecret: ""
  certManager:
    enabled: false
    # The issuer of the server certificate, which must fill in ca.crt. By default a CA that the chart creates.
    # The peer certificate always comes from its own CA, because whoever holds one can act as a node.
    issuerRef: {}
    duration: 2160h

auth:
  # Reject anonymous clients. Once on, it cannot be turned off.
  enabled: true
  # The cluster admin that the chart creates, with a random password in the Secret <name>-admin.
  username: admin
  # A Secret with the keys username and password, instead of that.
  existingSecret: ""
  # A Secret with the key ca.crt. Adds ports 2381 (etcd) and 9093 (Kafka), on which clients log in with a
  # certificate from that CA instead of a password.
  clientCASecret: ""

# The Service that clients in the Kubernetes cluster connect to.
service:
  annotations: {}
  # For all Services of the release, such as PreferDualStack.
  ipFamilyPolicy: ""

# istio or linkerd: tells that mesh to pass all ports through as TCP, and to run its proxy as a native sidecar.
# It does not turn injection on. See docs/operations/kubernetes.md#service-meshes-and-proxies.
mesh: ""

# Access from outside the Kubernetes cluster: one Service for first connections, and one for each Pod.
external:
  enabled: false
  # LoadBalancer: Kafka clients are sent to <pod>.<domain>:9094.
  # NodePort: they are sent to <domain>:<nodePort + the Pod's ordinal>.
  type: LoadBalancer
  domain: ""
  # A multiple of 10, which limits a cluster with type NodePort to 10 Pods.
  nodePort: 30090
  # Also expose the etcd API, the Redis port, or the admin API and the console, on the Service for first connections.
  etcd: true
  redis: false
  admin: false
  annotations: {}
  loadBalancerSourceRanges: []

# Each Pod's volume. Kubernetes does not allow changing size, storageClass or annotations later.
storage:
  size: 20Gi
  # By default the cluster's default class. Use block storage, not NFS.
  storageClass: ""
  annotations: {}
  # Retain or Delete: what happens to the volumes on uninstall, and to those of Pods that are scaled away.
  whenDeleted: Retain
  whenScaled: Retain

# A node derives its memory budgets from the memory limit, so that is required.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    cpu: "2"
    memory: 2Gi

# hard: at most one Pod per machine. soft: prefer that.
podAntiAffinity: hard

zones:
  # ScheduleAnyway or DoNotSchedule: what to do if Pods cannot be spread evenly over the zones.
  whenUnsatisfiable: ScheduleAnyway
  # Use the Pod's label topology.kubernetes.io/zone, which Kubernetes sets from 1.35 on, as the node's rack.
  rackAwareness: true

# Lets node drains evict one Pod at a time. Not created for a single node.
podDisruptionBudget:
  enabled: true

# A stopping Pod waits up to half of this until the cluster can do without it.
terminationGracePeriodSeconds: 90
# How long a Pod must be ready before a rolling restart continues.
minReadySeconds: 5
# How long a node may take to recover its data or to join, before it is restarted.
startupTimeoutSeconds: 1800

# Leaves runAsUser, runAsGroup and fsGroup to OpenShift.
openshift: false

podTemplate:
  labels: {}
  annotations: {}
  nodeSelector: {}
  nodeAffinity: {}
  tolerations: []
  priorityClassName: ""
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  # For credentials and files that `config` refers to, such as an encryption key.
  env: []
  envFrom: []
  volumes: []
  volumeMounts: []

# Nodes do not use the Kubernetes API, and get no token.
serviceAccount:
  create: true
  name: ""
  annotations: {}

# Admits only the cluster's own Pods to the peer port.
networkPolicy:
  enabled: false
  # Who may reach the client ports, and the metrics port, as `from` entries. Empty admits everyone.
  clients: []
  monitoring: []

monitoring:
  # Needs the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
