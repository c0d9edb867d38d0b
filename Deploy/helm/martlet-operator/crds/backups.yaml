---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: backups.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: Backup
    plural: backups
    singular: backup
    shortNames: [mbackup]
    categories: [martlet]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.clusterRef.name}
        - {name: ID, type: string, jsonPath: .status.backup}
        - {name: Bytes, type: integer, jsonPath: .status.bytes}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: One backup of a whole cluster, to the cluster's backup-store.
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              required: [clusterRef]
              properties:
                clusterRef:
                  type: object
                  description: The Cluster, which is in this namespace.
                  required: [name]
                  x-kubernetes-validations: [{rule: self == oldSelf, message: clusterRef is immutable}]
                  properties:
                    name: {type: string, minLength: 1, maxLength: 63}
                full:
                  type: boolean
                  description: Shares no data with earlier backups.
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the backup from the store.
                  enum: [Retain, Delete]
                  default: Retain
            status:
              type: object
              # Tools such as Flux take a resource without a status for ready.
              default: {observedGeneration: -1}
              properties:
                backup: {type: string, description: "The ID that martlet backup verify and restore take."}
                bytes: {type: integer, format: int64}
                completedAt: {type: string, format: date-time}
                attempts: {type: integer}
                job:
                  type: object
                  properties:
                    id: {type: string}
                    host: {type: string}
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
