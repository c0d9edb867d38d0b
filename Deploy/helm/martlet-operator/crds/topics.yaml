---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: topics.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: Topic
    plural: topics
    singular: topic
    shortNames: [mtopic]
    categories: [martlet]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.clusterRef.name}
        - {name: Tenant, type: string, jsonPath: .status.tenant}
        - {name: Partitions, type: integer, jsonPath: .spec.partitions}
        - {name: Replicas, type: integer, jsonPath: .spec.replicas}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: A Kafka topic, in the tenant of this namespace.
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              required: [clusterRef]
              x-kubernetes-validations:
                - rule: has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)
                  message: name is immutable
                - rule: has(self.tenant) == has(oldSelf.tenant) && (!has(self.tenant) || self.tenant == oldSelf.tenant)
                  message: tenant is immutable
              properties:
                clusterRef:
                  type: object
                  description: The Cluster, by default in this namespace.
                  required: [name]
                  x-kubernetes-validations: [{rule: self == oldSelf, message: clusterRef is immutable}]
                  properties:
                    name: {type: string, minLength: 1, maxLength: 63}
                    namespace: {type: string, minLength: 1, maxLength: 63}
                tenant:
                  type: string
                  description: Needed only if this namespace may manage several tenants of the cluster.
                  maxLength: 63
                  pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"
                name:
                  type: string
                  description: The topic's name, if it is not metadata.name.
                  maxLength: 249
                  pattern: "^[A-Za-z0-9._-]+$"
                # generated
                partitions: {"description":"The partition count, which can only be increased. If it is omitted, a new topic gets the cluster's default and an existing one keeps its count.","maximum":2147483647,"minimum":1,"type":"integer"}
                replicas: {"description":"The replicas of each partition. If it is omitted, a new topic gets the cluster's default and an existing one keeps its count.","maximum":32767,"minimum":1,"type":"integer"}
                settings: {"additionalProperties":{"x-kubernetes-preserve-unknown-fields":true},"description":"Topic settings such as `retention.ms`. Those that it lacks have their defaults.","maxProperties":100,"type":"object"}
                # end
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the topic and its records.
                  enum: [Retain, Delete]
                  default: Retain
            status:
              type: object
              # Tools such as Flux take a resource without a status for ready.
              default: {observedGeneration: -1}
              properties:
                tenant: {type: string, description: "The tenant that the resource has been applied to."}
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
