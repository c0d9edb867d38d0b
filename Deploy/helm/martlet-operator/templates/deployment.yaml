apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "martlet-operator.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "martlet-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "martlet-operator.selectorLabels" . | fromYaml) .Values.podTemplate.labels | toYaml | nindent 8 }}
      {{- with .Values.podTemplate.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "martlet-operator.name" . }}
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.openshift }}
        runAsUser: 10001
        runAsGroup: 10001
        {{- end }}
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range $key, $value := pick .Values.podTemplate "nodeSelector" "tolerations" "priorityClassName" }}
      {{- if $value }}
      {{- dict $key $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "martlet-operator.selectorLabels" . | nindent 14 }}
      containers:
        - name: operator
          {{- with .Values.image }}
          {{- $repository := required "set image.repository to an image that you built with `make operator-image`" .repository }}
          image: "{{ $repository }}:{{ .tag | default $.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          args:
            - "--http-host=::"
            {{- if .Values.openshift }}
            - --openshift
            {{- end }}
            - --lease-name={{ include "martlet-operator.name" . }}
            - --lease-seconds={{ int .Values.leaseSeconds }}
            - --resync-seconds={{ int .Values.resyncSeconds }}
            - --cluster-domain={{ .Values.clusterDomain }}
            - --log-level={{ .Values.logLevel }}
            {{- range .Values.watchNamespaces }}
            - --namespace={{ . }}
            {{- end }}
            {{- if .Values.watchNamespaces }}
            - --role-binding={{ include "martlet-operator.globalName" . }}
            {{- end }}
          env:
            - name: HOSTNAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with .Values.podTemplate.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8081}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
