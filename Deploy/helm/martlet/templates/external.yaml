{{- define "martlet.externalService" -}}
{{- $external := .root.Values.external -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "martlet.metadata" (list .root .suffix) | nindent 2 }}
  {{- $dns := eq $external.type "LoadBalancer" | ternary (dict "external-dns.alpha.kubernetes.io/hostname" .host) dict }}
  {{- with merge dict $external.annotations $dns (include "martlet.opaquePorts" .root | fromYaml) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .root.Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  type: {{ $external.type }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "martlet.selectorLabels" .root | nindent 4 }}
{{- end }}

{{- with .Values.external }}
{{- if .enabled }}
{{- $tcp := include "martlet.appProtocol" $ }}
{{ include "martlet.externalService" (dict "root" $ "suffix" "-external" "host" .domain) }}
  ports:
    - {name: kafka, port: 9094, targetPort: kafka-external{{ $tcp }}}
    {{- if .etcd }}
    - {name: etcd, port: 2379, targetPort: etcd{{ $tcp }}}
    {{- end }}
    {{- if and .redis (include "martlet.clientPorts" $ | fromYaml).resp }}
    - {name: resp, port: 6379, targetPort: resp{{ $tcp }}}
    {{- end }}
    {{- if .admin }}
    - {name: admin, port: 8443, targetPort: admin{{ $tcp }}}
    {{- end }}
{{- $external := . }}
{{- range $ordinal := until (int $.Values.replicas) }}
{{- $pod := printf "%s-%d" (include "martlet.fullname" $) $ordinal }}
---
{{ include "martlet.externalService" (dict "root" $ "suffix" (printf "-%d-external" $ordinal) "host" (printf "%s.%s" $pod $external.domain)) }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  {{- /* Clients are sent to a Pod as soon as it leads a partition, whatever its probe says. */}}
  publishNotReadyAddresses: true
  ports:
    {{- $nodePort := eq $external.type "NodePort" | ternary (printf ", nodePort: %d" (add $external.nodePort $ordinal)) "" }}
    - {name: kafka, port: 9094, targetPort: kafka-external{{ $nodePort }}{{ $tcp }}}
{{- end }}
{{- end }}
{{- end }}
