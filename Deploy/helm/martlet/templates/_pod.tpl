{{- /* What the nodes' Pods have in common with those of the hooks. */}}
{{- define "martlet.podSpec" -}}
automountServiceAccountToken: false
{{- /* A Service named martlet would otherwise set MARTLET_* variables. */}}
enableServiceLinks: false
securityContext:
  {{- $security := .Values.podTemplate.securityContext }}
  {{- if .Values.openshift }}
  {{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}
  {{- end }}
  {{- toYaml $security | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick .Values.podTemplate "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "martlet.container" -}}
image: {{ include "martlet.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- /* The variables of martlet-pod, except POD_NAME. They name no namespace, so Kustomize can choose one. */}}
{{- define "martlet.env" -}}
- name: POD_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: POD_DOMAIN
  value: {{ include "martlet.fullname" . }}-headless.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}
- name: POD_TLS
  value: {{ .Values.tls.enabled | quote }}
- name: POD_AUTH
  value: {{ .Values.auth.enabled | quote }}
{{- end }}

{{- /* The spec of a hook's Pod, which runs a command as the admin. Takes the root context and the command. */}}
{{- define "martlet.hookPodSpec" -}}
{{- $command := last . }}
{{- with first . -}}
restartPolicy: Never
{{ include "martlet.podSpec" . }}
containers:
  - name: martlet
    {{- include "martlet.container" . | nindent 4 }}
    command:
      {{- toYaml $command | nindent 6 }}
    env:
      - name: POD_NAME
        value: {{ include "martlet.fullname" . }}-0
      {{- include "martlet.env" . | nindent 6 }}
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {cpu: "1", memory: 256Mi}
    volumeMounts:
      - {name: tls, mountPath: /etc/martlet/tls, readOnly: true}
      - {name: admin, mountPath: /etc/martlet/admin, readOnly: true}
{{- /* Optional, because Argo CD runs the pre-upgrade hook before the first installation too. */}}
volumes:
  - name: tls
    secret:
      secretName: {{ .Values.tls.existingCASecret | default (include "martlet.tlsSecret" .) }}
      optional: true
      items: [{key: {{ empty .Values.tls.existingCASecret | ternary "ca.crt" "client-ca.pem" }}, path: ca.crt}]
  - name: admin
    secret:
      secretName: {{ include "martlet.adminSecret" . }}
      optional: true
      defaultMode: 288
{{- end }}
{{- end }}

{{- /* The value of MARTLET_LISTENER. */}}
{{- define "martlet.listeners" -}}
{{- $listeners := list }}
{{- if .Values.auth.clientCASecret }}
{{- range $protocol, $port := dict "etcd" 2381 "kafka" 9093 }}
{{- $listener := printf "protocol=%s,name=mtls,address=0.0.0.0:%d,advertise=$(POD_NAME).$(POD_DOMAIN):%d" $protocol $port $port }}
{{- $listeners = append $listeners (print $listener ",auth=certificate,client-ca-file=/etc/martlet/client-ca/ca.crt") }}
{{- end }}
{{- end }}
{{- with .Values.external }}
{{- if .enabled }}
{{- $address := printf "$(POD_NAME).%s:9094" .domain }}
{{- if eq .type "NodePort" }}
{{- $address = printf "%s:%d$(POD_ORDINAL)" .domain (div .nodePort 10) }}
{{- end }}
{{- $listeners = append $listeners (print "protocol=kafka,name=external,address=0.0.0.0:9094,advertise=" $address) }}
{{- end }}
{{- end }}
{{- join ";" $listeners }}
{{- end }}

{{- /* A node setting as text. Helm reads every number as a float, which it would print as 1e+09. */}}
{{- define "martlet.setting" -}}
{{- if kindIs "slice" . }}{{ join "," . }}{{ else if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}
