apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "martlet-operator.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "martlet-operator.globalName" . }}
  labels:
    {{- include "martlet-operator.labels" . | nindent 4 }}
rules:
  # `patch` is for finalizers.
  - apiGroups: [martlet.dev]
    resources: [clusters, tenants, keyspaces, topics, users, backups]
    verbs: [get, list, watch, patch]
  - apiGroups: [martlet.dev]
    resources: [clusters/status, tenants/status, keyspaces/status, topics/status, users/status, backups/status]
    verbs: [update]
  # With OwnerReferencesPermissionEnforcement, changing an object's owner needs `delete`. That adds no power:
  # without the plugin, `patch` can already hand an object to the garbage collector.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, create, patch, delete]
  # Only by name: the operator cannot list Secrets.
  - apiGroups: [""]
    resources: [services, configmaps, secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch, patch, delete]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  {{- if .Values.watchNamespaces }}
  # A finalizer keeps its own RoleBinding in a deleted namespace until the resources there are gone.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    verbs: [list, watch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    resourceNames: [{{ include "martlet-operator.globalName" . }}]
    verbs: [patch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  {{- end }}
{{- range $namespace := .Values.watchNamespaces | default (list "") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ empty $namespace | ternary "ClusterRoleBinding" "RoleBinding" }}
metadata:
  name: {{ include "martlet-operator.globalName" $ }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "martlet-operator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "martlet-operator.globalName" $ }}
{{ include "martlet-operator.subjects" $ }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "martlet-operator.metadata" . | nindent 2 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "martlet-operator.name" . }}]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "martlet-operator.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "martlet-operator.name" . }}
{{ include "martlet-operator.subjects" . }}
