{{- /*
Generated Secrets are read back with `lookup`, so that an upgrade keeps them. They also outlive the release,
as its volumes do: without the admin's password, the data on those would be locked.
*/}}
{{- $name := include "martlet.fullname" . }}
{{- $namespace := .Release.Namespace }}

{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $old := (lookup "v1" "Secret" $namespace (print $name "-admin")).data | default dict }}
{{- if and $old.username (ne (b64dec $old.username) .Values.auth.username) }}
{{- fail (printf "auth.username cannot change, because the cluster's admin is %q: create further admins with 'martlet cluster secure --admin'" (b64dec $old.username)) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata:
  {{- include "martlet.metadata" (list . "-admin") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  username: {{ b64enc .Values.auth.username | quote }}
  password: {{ $old.password | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}

{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (not .Values.tls.certManager.enabled) }}
{{- $days := int .Values.tls.days }}
{{- $now := now | unixEpoch | int64 }}
{{- $subjects := dict "" (include "martlet.serverNames" .) "-peer" (print "*." (include "martlet.podDomain" .)) }}
{{- range $role, $names := $subjects }}
{{- $oldCA := (lookup "v1" "Secret" $namespace (print $name $role "-ca")).data }}
{{- $old := lookup "v1" "Secret" $namespace (print $name $role "-tls") }}
{{- if and $old (not $oldCA) }}
{{- fail (printf "the Secret %s%s-tls exists without its CA in %s%s-ca, and a new CA would cut off clients and nodes: restore that Secret, or set tls.existingSecret and tls.existingPeerSecret" $name $role $name $role) }}
{{- end }}
{{- $ca := "" }}
{{- if $oldCA }}
{{- $ca = buildCustomCert (index $oldCA "tls.crt") (index $oldCA "tls.key") }}
{{- else }}
{{- $ca = genCAWithKey (print $name $role "-ca") 7300 (genPrivateKey "ecdsa") }}
{{- end }}
{{- $data := $old.data }}
{{- $renewal := dig "metadata" "annotations" "martlet.dev/renew-after" "0" $old | int64 }}
{{- if or (ge $now $renewal) (ne (dig "metadata" "annotations" "martlet.dev/dns-names" "" $old) $names) }}
{{- $certificate := genSignedCertWithKey (print $name $role) nil (splitList " " $names | toJson | fromJsonArray) $days $ca (genPrivateKey "ecdsa") }}
{{- $data = dict "tls.crt" (b64enc $certificate.Cert) "tls.key" (b64enc $certificate.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- $renewal = add $now (mul $days 16 3600) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "martlet.metadata" (list $ (print $role "-ca")) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "martlet.metadata" (list $ (print $role "-tls")) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    martlet.dev/dns-names: {{ quote $names }}
    martlet.dev/renew-after: {{ quote $renewal }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
