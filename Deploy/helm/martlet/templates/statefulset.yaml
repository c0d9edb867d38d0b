{{- include "martlet.validate" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "martlet.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "martlet.fullname" . }}-headless
  {{- /* No node is ready without a quorum, so they must start together. Updates still go one by one. */}}
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.storage.whenDeleted }}
    whenScaled: {{ .Values.storage.whenScaled }}
  selector:
    matchLabels:
      {{- include "martlet.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "martlet.selectorLabels" . | fromYaml) .Values.podTemplate.labels .Values.commonLabels | toYaml | nindent 8 }}
      {{- $mesh := merge (include "martlet.opaquePorts" . | fromYaml) (include "martlet.nativeSidecar" . | fromYaml) }}
      {{- with merge dict .Values.podTemplate.annotations $mesh }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "martlet.serviceAccount" . }}
      {{- include "martlet.podSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- with .Values.podTemplate.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- $selector := dict "matchLabels" (include "martlet.selectorLabels" . | fromYaml) }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
        podAntiAffinity:
          {{- if eq .Values.podAntiAffinity "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- dict "weight" 100 "podAffinityTerm" $term | list | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            {{- toYaml $selector | nindent 12 }}
      containers:
        - name: martlet
          {{- include "martlet.container" . | nindent 10 }}
          command: [martlet-pod, start]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- include "martlet.env" . | nindent 12 }}
            - name: POD_FOUNDERS
              valueFrom:
                configMapKeyRef:
                  name: {{ include "martlet.fullname" . }}-founders
                  key: POD_FOUNDERS
                  optional: true
            {{- if include "martlet.nodesIssue" . }}
            - name: POD_CERT_HOSTS
              value: {{ include "martlet.serverNames" (list . "$(POD_NAMESPACE)") | quote }}
            {{- end }}
            - name: POD_DRAIN_SECONDS
              value: {{ div .Values.terminationGracePeriodSeconds 2 | quote }}
            {{- if and .Values.external.enabled (eq .Values.external.type "NodePort") }}
            - name: POD_ORDINAL
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            {{- end }}
            {{- if and .Values.zones.rackAwareness (not .Values.config.rack) }}
            - name: MARTLET_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- with include "martlet.listeners" . }}
            - name: MARTLET_LISTENER
              value: {{ quote . }}
            {{- end }}
            {{- range $setting, $value := .Values.config }}
            - name: MARTLET_{{ upper $setting | replace "-" "_" }}
              value: {{ include "martlet.setting" $value | quote }}
            {{- end }}
            {{- with .Values.podTemplate.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.podTemplate.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- range $name, $port := include "martlet.clientPorts" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}{{ if eq $name "dns" }}, protocol: UDP{{ end }}}
            {{- end }}
            {{- if .Values.external.enabled }}
            - {name: kafka-external, containerPort: 9094}
            {{- end }}
            - {name: peer, containerPort: 2380}
            - {name: http, containerPort: 8080}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: {{ int .Values.startupTimeoutSeconds }}
          {{- /* /livez needs no quorum, so losing one restarts no node. */}}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [martlet-pod, drain]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- $secrets := dict }}
          {{- if .Values.tls.enabled }}
          {{- $_ := set $secrets "tls" (include "martlet.tlsSecret" .) }}
          {{- $_ := set $secrets "peer-tls" (include "martlet.peerSecret" .) }}
          {{- end }}
          {{- if .Values.auth.enabled }}
          {{- $_ := set $secrets "admin" (include "martlet.adminSecret" .) }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/martlet}
            - {name: run, mountPath: /run/martlet}
            {{- range $name, $_ := $secrets }}
            - {name: {{ $name }}, mountPath: /etc/martlet/{{ $name }}, readOnly: true}
            {{- end }}
            {{- if include "martlet.nodesIssue" . }}
            - {name: ca, mountPath: /etc/martlet/ca, readOnly: true}
            {{- end }}
            {{- if .Values.auth.clientCASecret }}
            - {name: client-ca, mountPath: /etc/martlet/client-ca, readOnly: true}
            {{- end }}
            {{- with .Values.podTemplate.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: run
          emptyDir: {sizeLimit: 1Mi}
        {{- range $name, $secret := $secrets }}
        - name: {{ $name }}
          secret:
            secretName: {{ $secret }}
            defaultMode: 288 # 0440
            {{- if and $.Values.tls.existingCASecret (ne $name "admin") }}
            optional: true
            {{- end }}
        {{- end }}
        {{- if include "martlet.nodesIssue" . }}
        - name: ca
          projected:
            defaultMode: 288
            sources:
              {{- with .Values.tls.existingCASecret }}
              {{- /* Optional, so that the Kustomize base works with either the CAs or certificates. */}}
              - secret: {name: {{ . }}, optional: true}
              {{- else }}
              {{- range $role, $suffix := dict "client" "-ca" "peer" "-peer-ca" }}
              - secret:
                  name: {{ include "martlet.fullname" $ }}{{ $suffix }}
                  items: [{key: tls.crt, path: {{ $role }}-ca.pem}, {key: tls.key, path: {{ $role }}-ca.key}]
              {{- end }}
              {{- end }}
        {{- end }}
        {{- with .Values.auth.clientCASecret }}
        - name: client-ca
          secret:
            secretName: {{ . }}
            items: [{key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- with .Values.podTemplate.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- with .Values.storage.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
