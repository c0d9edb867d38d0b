---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusters.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: Cluster
    plural: clusters
    singular: cluster
    shortNames: [mcluster]
    categories: [martlet]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - {name: Replicas, type: integer, jsonPath: .spec.replicas}
        - {name: Up, type: integer, jsonPath: .status.readyReplicas}
        - {name: Image, type: string, jsonPath: .status.image}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: A Martlet cluster with TLS and required authentication.
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata:
              type: object
              properties:
                name: {type: string, maxLength: 45, pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$"}
            spec:
              type: object
              required: [image]
              properties:
                replicas:
                  type: integer
                  description: The number of nodes. A cluster that has had three or more cannot return to one.
                  minimum: 1
                  maximum: 100
                  default: 3
                  x-kubernetes-validations: [{rule: self != 2, message: "two nodes tolerate no failure: use 1, or at least 3"}]
                image:
                  type: string
                  description: Martlet's container image. A change is tried on one node first.
                  pattern: '^\S+$'
                storage:
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                      message: storageClassName is immutable
                  properties:
                    size:
                      type: string
                      description: Of each node's volume. It can grow if the storage class allows that, and never shrinks.
                      pattern: '^[1-9][0-9]{0,5}(Mi|Gi|Ti|M|G|T)$'
                      default: 20Gi
                    storageClassName: {type: string, maxLength: 253}
                resources:
                  type: object
                  description: Of each node's container. A node sizes its caches by the memory limit.
                  default: {requests: {cpu: 500m, memory: 2Gi}, limits: {cpu: "2", memory: 2Gi}}
                  properties:
                    requests: {type: object, additionalProperties: {x-kubernetes-int-or-string: true}}
                    limits: {type: object, additionalProperties: {x-kubernetes-int-or-string: true}}
                settings:
                  type: object
                  description: Node settings, by the names of their flags, such as backup-store.
                  maxProperties: 100
                  additionalProperties: {x-kubernetes-preserve-unknown-fields: true}
                pod:
                  type: object
                  description: Fields of the nodes' Pods and of their container, as in Kubernetes.
                  properties:
                    labels: {type: object, additionalProperties: {type: string}}
                    annotations: {type: object, additionalProperties: {type: string}}
                    nodeSelector: {type: object, additionalProperties: {type: string}}
                    affinity: {type: object, x-kubernetes-preserve-unknown-fields: true}
                    securityContext: {type: object, x-kubernetes-preserve-unknown-fields: true}
                    priorityClassName: {type: string}
                    serviceAccountName: {type: string}
                    imagePullPolicy: {type: string, enum: [Always, IfNotPresent, Never]}
                    imagePullSecrets: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    tolerations: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    topologySpreadConstraints: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    env: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    envFrom: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    volumes: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                    volumeMounts: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                upgrade:
                  type: object
                  default: {}
                  properties:
                    canarySeconds:
                      type: integer
                      description: How long the cluster must stay healthy with the first changed node.
                      minimum: 0
                      maximum: 604800
                      default: 60
                    timeoutSeconds:
                      type: integer
                      description: How long a restarted node has to become healthy, before the change is rolled back.
                      minimum: 10
                      maximum: 604800
                      default: 600
                    finalize:
                      type: string
                      description: Whether the operator raises the feature level after an upgrade, which rules out a downgrade.
                      enum: [Automatic, Manual]
                      default: Automatic
                paused:
                  type: boolean
                  description: Stops the operator from changing the cluster's nodes, Secrets and Services.
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the nodes' volumes and the cluster's Secrets.
                  enum: [Retain, Delete]
                  default: Retain
            status:
              type: object
              # Tools such as Flux take a resource without a status for ready.
              default: {observedGeneration: -1}
              properties:
                replicas: {type: integer}
                readyReplicas: {type: integer}
                selector: {type: string}
                image: {type: string, description: The image that last ran healthy on all nodes.}
                featureLevel: {type: integer}
                newestFeatureLevel: {type: integer, description: Above featureLevel until an upgrade is finalized.}
                rollout:
                  type: object
                  description: The node that is being moved to a new revision and checked.
                  properties:
                    revision: {type: string}
                    node: {type: integer}
                    canary: {type: boolean}
                    repair: {type: boolean}
                    startedAt: {type: string, format: date-time}
                    healthySince: {type: string, format: date-time}
                failedRollout:
                  type: object
                  description: The revision that was rolled back. It is not tried again until the spec changes.
                  properties:
                    revision: {type: string}
                    message: {type: string}
                removal:
                  type: object
                  description: The member that is being scaled away.
                  properties:
                    node: {type: integer}
                    member: {type: string}
                observedGeneration: {type: integer, format: int64}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type: {type: string}
                      status: {type: string, enum: ["True", "False", Unknown]}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer, format: int64}
                      lastTransitionTime: {type: string, format: date-time}
