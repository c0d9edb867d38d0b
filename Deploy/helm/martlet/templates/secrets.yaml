{{- /*
Generated Secrets are read back with `lookup`, so that an upgrade keeps them. They also outlive the release,
as its volumes do: without the admin's password, the data on those would be locked.

`helm template` and Argo CD have no `lookup`, and generate other values on every run. Their Secrets are
immutable and of another type, which cannot change either, so Kubernetes lets them overwrite no Secret.
*/}}
{{- define "martlet.generatedSecret" }}
---
apiVersion: v1
kind: Secret
{{- if lookup "v1" "Secret" .root.Release.Namespace "" }}
type: kubernetes.io/{{ .type }}
{{- else }}
type: Opaque
immutable: true
{{- end }}
metadata:
  {{- include "martlet.metadata" (list .root .suffix) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- toYaml .data | nindent 2 }}
{{- end }}

{{- $name := include "martlet.fullname" . }}
{{- $namespace := .Release.Namespace }}

{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $old := (lookup "v1" "Secret" $namespace (print $name "-admin")).data | default dict }}
{{- if and $old.username (ne (b64dec $old.username) .Values.auth.username) }}
{{- fail (printf "auth.username cannot change, because the cluster's admin is %q: create further admins with 'martlet cluster secure --admin'" (b64dec $old.username)) }}
{{- end }}
{{- $login := dict "username" (b64enc .Values.auth.username) "password" ($old.password | default (randAlphaNum 32 | b64enc)) }}
{{- include "martlet.generatedSecret" (dict "root" . "suffix" "-admin" "type" "basic-auth" "data" $login) }}
{{- end }}

{{- if and (include "martlet.nodesIssue" .) (not .Values.tls.existingCASecret) }}
{{- range $role := list "" "-peer" }}
{{- $ca := (lookup "v1" "Secret" $namespace (print $name $role "-ca")).data }}
{{- $public := (lookup "v1" "Secret" $namespace (print $name $role "-tls")).data }}
{{- if and $public (not $ca) }}
{{- fail (printf "the Secret %s%s-tls exists without its CA in %s%s-ca, and a new CA would cut off clients and nodes: restore that Secret, or set tls.existingSecret and tls.existingPeerSecret" $name $role $name $role) }}
{{- else if not $ca }}
{{- $new := genCAWithKey (print $name $role "-ca") 7300 (genPrivateKey "ecdsa") }}
{{- $ca = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
{{- include "martlet.generatedSecret" (dict "root" $ "suffix" (print $role "-ca") "type" "tls" "data" $ca) }}
{{- /* The CA without its key, for clients. A certificate that is already there may still be in use by a Pod. */}}
{{- $public = merge (dict "ca.crt" (index $ca "tls.crt")) ($public | default (dict "tls.crt" "" "tls.key" "")) }}
{{- include "martlet.generatedSecret" (dict "root" $ "suffix" (print $role "-tls") "type" "tls" "data" $public) }}
{{- end }}
{{- end }}
