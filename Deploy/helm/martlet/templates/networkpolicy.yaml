{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "martlet.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "martlet.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes, and the Pods of the chart's hooks.
    - from:
        - podSelector:
            matchLabels:
              {{- include "martlet.instanceLabels" . | nindent 14 }}
    - ports:
        {{- range $name, $port := include "martlet.clientPorts" . | fromYaml }}
        - {port: {{ $port }}{{ if eq $name "dns" }}, protocol: UDP{{ end }}}
        {{- end }}
        {{- if .Values.external.enabled }}
        - port: 9094
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - port: 8080
      {{- with .Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
