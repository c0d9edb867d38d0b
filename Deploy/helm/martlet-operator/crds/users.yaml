---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: users.martlet.dev
spec:
  group: martlet.dev
  scope: Namespaced
  names:
    kind: User
    plural: users
    singular: user
    shortNames: [muser]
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
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: A user in the tenant of this namespace, with its ACLs and a Secret for its applications.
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
                - rule: has(self.secretName) == has(oldSelf.secretName) && (!has(self.secretName) || self.secretName == oldSelf.secretName)
                  message: secretName is immutable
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
                  description: The user's name, if it is not metadata.name.
                  maxLength: 255
                  pattern: "^[^/]+$"
                secretName:
                  type: string
                  description: The Secret that the operator writes the login to, if it is not metadata.name.
                  maxLength: 253
                  pattern: "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"
                passwordFrom:
                  type: object
                  description: A Secret in this namespace with the label martlet.dev/password=true. By default the password is generated.
                  required: [name, key]
                  properties:
                    name: {type: string, maxLength: 253, pattern: "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"}
                    key: {type: string, minLength: 1, maxLength: 253}
                acls:
                  type: array
                  description: All of the user's ACLs. Any others are removed.
                  maxItems: 200
                  items:
                    type: object
                    required: [resourceType, operations]
                    x-kubernetes-validations:
                      - rule: (self.resourceType == 'cluster') != has(self.resourceName)
                        message: every resource type except cluster needs a resourceName
                    properties:
                      # generated
                      operations: {"items":{"description":"What the user does.","enum":["all","read","write","create","delete","alter","describe","cluster-action","describe-configs","alter-configs","idempotent-write"],"type":"string"},"minItems":1,"type":"array","x-kubernetes-list-type":"set"}
                      resourceType: {"enum":["topic","group","transactional-id","keyspace","subject","flag-set","service","cache-key","cluster"],"type":"string"}
                      resourceName: {"description":"A name, or `*` for all. Every type but `cluster` needs one.","maxLength":255,"minLength":1,"type":"string"}
                      prefix: {"description":"Whether it covers all names that start with `resource_name`. Default: `false`.","type":"boolean"}
                      deny: {"description":"Whether it denies the operations instead of allowing them. Default: `false`.","type":"boolean"}
                      host: {"description":"The client's IP address. Default: `*`, for all.","maxLength":255,"type":"string"}
                      # end
                quotas:
                  type: object
                  description: The user's limits on each node, such as 500 or 10Mi. Rates are per second.
                  properties:
                    # generated
                    request-rate: {"x-kubernetes-int-or-string":true}
                    write-rate: {"x-kubernetes-int-or-string":true}
                    read-rate: {"x-kubernetes-int-or-string":true}
                    connections: {"x-kubernetes-int-or-string":true}
                    watches: {"x-kubernetes-int-or-string":true}
                    # end
                deletionPolicy:
                  type: string
                  description: Whether deleting this resource also deletes the login, its ACLs and its Secret.
                  enum: [Retain, Delete]
                  default: Delete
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
