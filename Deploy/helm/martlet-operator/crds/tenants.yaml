---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: tenants.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: Tenant
    plural: tenants
    singular: tenant
    shortNames: [mtenant]
    categories: [martlet]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.clusterRef.name}
        - {name: Namespaces, type: string, jsonPath: .spec.namespaces}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: A tenant with the name of this resource, and the namespaces that may manage it.
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata:
              type: object
              properties:
                name: {type: string, maxLength: 63, pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"}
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
                namespaces:
                  type: array
                  description: The namespaces whose Keyspaces, Topics and Users may belong to this tenant.
                  maxItems: 1000
                  x-kubernetes-list-type: set
                  items: {type: string, minLength: 1, maxLength: 63, pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"}
                # generated
                admins: {"description":"The users that may do everything in the tenant. Default: none.","items":{"maxLength":255,"minLength":1,"type":"string"},"maxItems":100,"type":"array","x-kubernetes-list-type":"set"}
                regions: {"description":"The only regions that may hold its data. Default: all.","items":{"maxLength":255,"minLength":1,"type":"string"},"maxItems":100,"type":"array","x-kubernetes-list-type":"set"}
                # end
                quotas:
                  type: object
                  description: Limits of the whole tenant, such as 500 or 10Gi. Rates are per second.
                  properties:
                    # generated
                    request-rate: {"x-kubernetes-int-or-string":true}
                    write-rate: {"x-kubernetes-int-or-string":true}
                    read-rate: {"x-kubernetes-int-or-string":true}
                    connections: {"x-kubernetes-int-or-string":true}
                    watches: {"x-kubernetes-int-or-string":true}
                    storage: {"x-kubernetes-int-or-string":true}
                    partitions: {"x-kubernetes-int-or-string":true}
                    keyspaces: {"x-kubernetes-int-or-string":true}
                    # end
                suspended:
                  type: boolean
                  description: Rejects all of its clients, and keeps its data.
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the tenant, with all its keyspaces, topics and users.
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
