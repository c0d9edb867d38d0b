{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "martlet.metadata" (list . "") | nindent 2 }}
spec:
  {{- /* Partitions have three replicas by default, however many nodes there are. */}}
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "martlet.selectorLabels" . | nindent 6 }}
{{- end }}
