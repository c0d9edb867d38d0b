{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "martlet.fullname" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- merge dict .labels (include "martlet.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "martlet.instanceLabels" $ | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .interval }}
      relabelings:
        # The alerts and dashboards expect one job per cluster, whose name starts with "martlet".
        - action: replace
          targetLabel: job
          replacement: martlet-{{ $.Release.Namespace }}-{{ include "martlet.fullname" $ }}
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
{{- end }}
{{- end }}
