{{- if .Values.aggregateRoles }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "martlet-operator.globalName" . }}.view
  labels:
    {{- include "martlet-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [martlet.dev]
    resources: [clusters, tenants, keyspaces, topics, users, backups]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "martlet-operator.globalName" . }}.edit
  labels:
    {{- include "martlet-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [martlet.dev]
    resources: [keyspaces, topics, users]
    verbs: [create, update, patch, delete, deletecollection]
{{- end }}
