{{- define "martlet-operator.name" -}}
{{- /* A parent chart's alias replaces the name, and may have capitals or underscores. */}}
{{- $name := lower .Chart.Name | replace "_" "-" }}
{{- contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- /* For objects outside the release's namespace, where releases of the same name would collide. */}}
{{- define "martlet-operator.globalName" -}}
{{ include "martlet-operator.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{- define "martlet-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "martlet-operator.labels" -}}
{{ include "martlet-operator.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "martlet-operator.metadata" -}}
name: {{ include "martlet-operator.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "martlet-operator.labels" . | nindent 2 }}
{{- end }}

{{- define "martlet-operator.subjects" -}}
subjects:
  - kind: ServiceAccount
    name: {{ include "martlet-operator.name" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
