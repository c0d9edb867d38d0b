---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: keyspaces.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: Keyspace
    plural: keyspaces
    singular: keyspace
    shortNames: [mkeyspace]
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
        - {name: Replicas, type: integer, jsonPath: .spec.replicas}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: A keyspace of the etcd API, in the tenant of this namespace.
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
                  description: The keyspace's name, if it is not metadata.name.
                  maxLength: 63
                  pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"
                # generated
                replicas: {"description":"3 or 5. If it is omitted, a new keyspace gets the cluster's default and an existing one keeps its count.","enum":[3,5],"type":"integer"}
                regions: {"description":"The only regions that may hold replicas. Default: those of the tenant.","items":{"maxLength":255,"minLength":1,"type":"string"},"maxItems":100,"type":"array","x-kubernetes-list-type":"set"}
                leaderRegion: {"description":"The region that should lead.","maxLength":255,"type":"string"}
                # end
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the keyspace and its keys.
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
