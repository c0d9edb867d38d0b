{{- /* Rejects values that would lose data, expose it, or stop the cluster. values.schema.json checks the types. */}}
{{- define "martlet.validate" -}}
{{- $v := .Values }}
{{- $replicas := int $v.replicas }}
{{- $name := include "martlet.fullname" . }}
{{- $errors := list }}

{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $name) }}
{{- $errors = append $errors (printf "%q is not a valid Service name: set fullnameOverride to a name that starts with a letter and has no dots" $name) }}
{{- end }}
{{- if eq $replicas 2 }}
{{- $errors = append $errors "replicas is 2, but two nodes stop when either one fails: use 1, or 3 and more" }}
{{- end }}
{{- if and (not $v.allowInsecure) (not (and $v.tls.enabled $v.auth.enabled)) }}
{{- $errors = append $errors "without tls and auth, every Pod that can reach the cluster can read and delete its data: set allowInsecure=true to accept that" }}
{{- end }}
{{- if and $v.auth.enabled (not $v.tls.enabled) }}
{{- $errors = append $errors "auth needs tls, or passwords are sent in plain text and the peer port bypasses them: set tls.enabled=true or auth.enabled=false" }}
{{- end }}
{{- if and $v.auth.clientCASecret (not $v.auth.enabled) }}
{{- $errors = append $errors "auth.clientCASecret needs auth.enabled=true" }}
{{- end }}

{{- if ne (empty $v.tls.existingSecret) (empty $v.tls.existingPeerSecret) }}
{{- $errors = append $errors "set both tls.existingSecret and tls.existingPeerSecret, or neither" }}
{{- end }}
{{- if gt (list $v.tls.existingCASecret $v.tls.existingSecret $v.tls.certManager.enabled | compact | len) 1 }}
{{- $errors = append $errors "set only one of tls.existingCASecret, tls.existingSecret and tls.certManager.enabled" }}
{{- end }}
{{- if and (include "martlet.nodesIssue" .) (regexMatch "^v?0\\.[12]\\." (toString $v.image.tag)) }}
{{- $errors = append $errors "nodes before 0.3.0 cannot issue or renew their certificates: use a later image.tag, or the chart of that release" }}
{{- end }}
{{- if eq $v.auth.clientCASecret (include "martlet.peerSecret" .) }}
{{- $errors = append $errors "auth.clientCASecret is the peer Secret, so every client could act as a node: use another CA for clients" }}
{{- end }}

{{- if $v.external.enabled }}
{{- if not $v.auth.enabled }}
{{- $errors = append $errors "external access needs tls and auth, even with allowInsecure" }}
{{- end }}
{{- if not $v.external.domain }}
{{- $errors = append $errors "external.domain is empty, but Kafka clients need a name for each Pod: set it to a DNS name that you control" }}
{{- end }}
{{- if and (eq $v.external.type "NodePort") (gt $replicas 10) }}
{{- $errors = append $errors "external.type NodePort supports at most 10 replicas: use LoadBalancer" }}
{{- end }}
{{- end }}

{{- if not (dig "limits" "memory" "" $v.resources) }}
{{- $errors = append $errors "resources.limits.memory is missing, so a node would size itself for the whole machine: set it to at least 128Mi" }}
{{- end }}
{{- $managed := list "dev" "config" "name" "data-dir" "cluster" "join" "peer" "peer-advertised" "etcd" "etcd-advertised" "kafka" "kafka-advertised" "http" "listener" "ca-dir" "cert-host" "initial-admin-password-file" "cert-file" "key-file" "client-ca-file" "peer-cert-file" "peer-key-file" "peer-ca-file" "peer-verify-member-id" "kafka-auth" }}
{{- range $setting, $_ := $v.config }}
{{- if has $setting $managed }}
{{- $errors = append $errors (printf "config.%s is set by the chart: remove it, and see the values tls, auth and external" $setting) }}
{{- else if has $setting (list "force-new-cluster" "recreate-lost-partitions") }}
{{- $errors = append $errors (printf "config.%s would make every Pod a cluster of its own: remove it" $setting) }}
{{- end }}
{{- end }}
{{- range $setting, $port := pick (include "martlet.clientPorts" . | fromYaml) "resp" "dns" "xds" }}
{{- if not $port }}
{{- $errors = append $errors (printf "config.%s has no port: set it to an address such as 0.0.0.0:6379" $setting) }}
{{- end }}
{{- end }}
{{- if and (index $v.config "backup-interval") (not (or (index $v.config "backup-store") (index $v.config "object-store"))) }}
{{- $errors = append $errors "config.backup-interval would keep backups on the volumes that they should protect: set config.backup-store or config.object-store" }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $live := dict }}
{{- range (first .spec.template.spec.containers).env }}
{{- $_ := set $live .name .value }}
{{- end }}
{{- if and $live.POD_TLS (ne $live.POD_TLS (toString $v.tls.enabled)) }}
{{- $errors = append $errors "tls.enabled cannot change in a rolling restart, because nodes with and without TLS cannot connect: uninstall the release, which keeps the volumes, and install it again" }}
{{- end }}
{{- if and (eq (toString $live.POD_AUTH) "true") (not $v.auth.enabled) }}
{{- $errors = append $errors "auth.enabled cannot be turned off, because the requirement is stored in the cluster" }}
{{- end }}
{{- if and (ge (int .spec.replicas) 3) (lt $replicas 3) }}
{{- $errors = append $errors "a replicated cluster cannot shrink below 3 replicas, which would leave one copy of its data" }}
{{- end }}
{{- end }}

{{- if $errors }}
{{- fail (printf "invalid values:\n- %s" (join "\n- " $errors)) }}
{{- end }}
{{- end }}
