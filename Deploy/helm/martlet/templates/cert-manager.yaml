{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
{{- $name := include "martlet.fullname" . }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "martlet.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
{{- $pods := print "*." (include "martlet.podDomain" .) }}
{{- $subjects := dict "" (print (include "martlet.serverNames" (list . .Release.Namespace)) " " $pods " localhost") "-peer" $pods }}
{{- range $role, $names := $subjects }}
{{- $issuer := empty $role | ternary $.Values.tls.certManager.issuerRef dict }}
{{- if not $issuer }}
{{- $issuer = dict "kind" "Issuer" "name" (print $name $role "-ca") }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "martlet.metadata" (list $ (print $role "-ca")) | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }}{{ $role }}-ca
  secretName: {{ $name }}{{ $role }}-ca
  duration: 175200h
  {{- /* A renewed CA with another key would not verify the certificates that are in use. */}}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "martlet.metadata" (list $ (print $role "-ca")) | nindent 2 }}
spec:
  ca:
    secretName: {{ $name }}{{ $role }}-ca
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "martlet.metadata" (list $ (print $role "-tls")) | nindent 2 }}
spec:
  commonName: {{ $name }}{{ $role }}
  secretName: {{ $name }}{{ $role }}-tls
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth{{ if $role }}, client auth{{ end }}]
  dnsNames:
    {{- splitList " " $names | toYaml | nindent 4 }}
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
{{- end }}
{{- end }}
