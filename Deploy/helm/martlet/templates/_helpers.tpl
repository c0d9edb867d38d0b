{{- define "martlet.name" -}}
{{- .Values.nameOverride | default .Chart.Name | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- /* 45 characters leave room for suffixes, and for the revision hash in a label of each Pod. */}}
{{- define "martlet.fullname" -}}
{{- /* A parent chart's alias replaces the name, and may have capitals or underscores. */}}
{{- $name := include "martlet.name" . | lower | replace "_" "-" }}
{{- $default := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) }}
{{- .Values.fullnameOverride | default $default | trunc 45 | trimSuffix "-" }}
{{- end }}

{{- define "martlet.instanceLabels" -}}
app.kubernetes.io/name: {{ include "martlet.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "martlet.selectorLabels" -}}
{{ include "martlet.instanceLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "martlet.labels" -}}
{{ include "martlet.instanceLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- /* Takes the root context and a suffix of the name. Ends inside `labels`. */}}
{{- define "martlet.metadata" -}}
{{- $root := first . -}}
name: {{ include "martlet.fullname" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "martlet.labels" $root | nindent 2 }}
{{- end }}

{{- define "martlet.image" -}}
{{- with .Values.image }}
{{- required "set image.repository to an image that you built with `make image`" .repository }}:{{ .tag | default $.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}

{{- define "martlet.serviceAccount" -}}
{{- with .Values.serviceAccount }}
{{- .name | default (.create | ternary (include "martlet.fullname" $) "default") }}
{{- end }}
{{- end }}

{{- define "martlet.serviceHost" -}}
{{ include "martlet.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "martlet.podDomain" -}}
{{ include "martlet.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "martlet.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "martlet.fullname" .)) }}
{{- end }}

{{- define "martlet.peerSecret" -}}
{{ .Values.tls.existingPeerSecret | default (printf "%s-peer-tls" (include "martlet.fullname" .)) }}
{{- end }}

{{- define "martlet.adminSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-admin" (include "martlet.fullname" .)) }}
{{- end }}

{{- /* Not empty if the nodes have the CAs, and issue their own certificates. */}}
{{- define "martlet.nodesIssue" -}}
{{- with .Values.tls }}{{ if and .enabled (not .existingSecret) (not .certManager.enabled) }}true{{ end }}{{ end }}
{{- end }}

{{- /* The server certificate's names besides a Pod's own, separated by spaces. Takes the root context and the namespace. */}}
{{- define "martlet.serverNames" -}}
{{- $values := (first .).Values }}
{{- $name := include "martlet.fullname" (first .) }}
{{- $service := printf "%s.%s" $name (last .) }}
{{- $names := list $name $service (print $service ".svc") (print $service ".svc." $values.clusterDomain) }}
{{- if $values.external.enabled }}
{{- $names = concat $names (list $values.external.domain (print "*." $values.external.domain)) }}
{{- end }}
{{- concat $names $values.tls.extraDNSNames | uniq | join " " }}
{{- end }}

{{- /* The ports that clients in the Kubernetes cluster use, by name. Only `dns` is a UDP port. */}}
{{- define "martlet.clientPorts" -}}
etcd: 2379
kafka: 9092
{{- if and .Values.auth.enabled (not (hasKey .Values.config "resp")) }}
resp: 6379
{{- end }}
{{- if .Values.tls.enabled }}
admin: 8443
{{- end }}
{{- if .Values.auth.clientCASecret }}
etcd-mtls: 2381
kafka-mtls: 9093
{{- end }}
{{- range $name, $setting := dict "resp" "resp" "xds" "xds" "dns" "dns" "dns-tcp" "dns" }}
{{- with index $.Values.config $setting }}
{{ $name }}: {{ include "martlet.setting" . | splitList "," | first | splitList ":" | last | int }}
{{- end }}
{{- end }}
{{- end }}
