{{- /*
Pods with empty volumes found a cluster only while the ConfigMap exists. An installation creates it, waits
for the cluster, and deletes it. If the installation failed, the upgrade that corrects it does the rest.
*/}}
{{- $name := print (include "martlet.fullname" .) "-founders" }}
{{- if and .Values.bootstrap (or .Release.IsInstall (lookup "v1" "ConfigMap" .Release.Namespace $name)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "martlet.metadata" (list . "-founders") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
data:
  POD_FOUNDERS: {{ min .Values.replicas 3 | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "martlet.metadata" (list . "-found") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "martlet.labels" . | nindent 8 }}
        app.kubernetes.io/component: found
      {{- with include "martlet.nativeSidecar" . }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "martlet.hookPodSpec" (list . (list "martlet-pod" "await")) | nindent 6 }}
---
# Helm replaces the first ConfigMap with this one, and then deletes it.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "martlet.metadata" (list . "-founders") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
