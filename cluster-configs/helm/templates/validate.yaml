{{- /* Refuses values that the schema cannot check, or cannot explain. Renders nothing. */ -}}

{{- if not .Values.image.repository }}
{{- fail "set image.repository to the image that you built from the Dockerfile" }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" (include "helios.name" .)) }}
{{- fail "set fullnameOverride to at most 40 letters, digits and dashes, starting with a letter" }}
{{- end }}
{{- if and .Values.tls.authClients (not .Values.tls.existingSecret) }}
{{- fail "tls.authClients needs tls.existingSecret" }}
{{- end }}
{{- if and .Values.metrics.prometheusRule.enabled (not .Values.metrics.podMonitor.enabled) }}
{{- fail "metrics.prometheusRule needs metrics.podMonitor, whose job labels the alerts select" }}
{{- end }}
{{- if and .Values.serviceAccount.annotations (not .Values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create" }}
{{- end }}
{{- if and (eq (toString .Values.backup.credentials) "metadata") .Values.backup.googleKeySecret }}
{{- fail "backup.credentials=metadata uses no key: remove backup.googleKeySecret" }}
{{- end }}
{{- if and (regexMatch "(?i)://|^ *(s3|gs)(:|;?//)" .Values.restore.from) (not (regexMatch "^(s3|gs)://" .Values.restore.from)) }}
{{- fail "restore.from takes s3://bucket/prefix or gs://bucket/prefix" }}
{{- end }}
{{- range .Values.backup.recipients }}
{{- if not (regexMatch "^age1[a-z0-9]{58}$" .) }}
{{- fail "backup.recipients takes public keys, which have 62 characters and start with age1" }}
{{- end }}
{{- end }}
{{- with (((.Values.mail.config).smtp).auth) }}
{{- if and $.Values.mail.enabled (or .users .users_file) (not .senders) (not $.Values.auth.existingSecret) }}
{{- fail "mail.config.smtp.auth: these users could send signed mail as every shared domain: set senders to their senders, or to any" }}
{{- end }}
{{- end }}
{{- $cap := int .Values.maxFeatureLevel }}
{{- if and (gt $cap 0) (lt $cap 12) }}
{{- fail "maxFeatureLevel must be 0 or at least 12: first finalize 0.13.0, with its chart and image and maxFeatureLevel=0" }}
{{- end }}

{{- /* These settings would be ignored, or would break the probes, Services and Jobs. */ -}}
{{- $reserved := dict
  "config.atlas" "data_dir listen advertise_addr requirepass requirepass_file cluster_secret cluster_secret_file tls_port tls_auth_clients max_feature_level"
  "config.atlas.raft" "enabled node_id bind_addr advertise_addr data_dir peers bootstrap seed_nodes"
  "config.gateway" "listen"
  "config.observability" "metrics_enabled metrics_port"
  "mail.config" "node_id"
  "mail.config.store" "url url_file password password_file tls"
  "mail.config.smtp" "host port ports"
  "mail.config.smtp.api" "host port"
  "mail.config.metrics" "host port"
}}
{{- range $path, $keys := $reserved }}
{{- $section := $.Values }}
{{- range splitList "." $path }}{{ $section = index $section . | default dict }}{{ end }}
{{- range splitList " " $keys }}
{{- if hasKey $section . }}
{{- fail (printf "%s.%s is set by the chart: remove it, and see values.yaml for the alternatives" $path .) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Kubernetes would refuse this only after the pre-upgrade Job has removed members. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "helios.name" .) }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $size := dig "annotations" "helios/volume-size" $.Values.persistence.size .metadata }}
{{- if or (ne $size $.Values.persistence.size) (ne ($claim.storageClassName | default "") $.Values.persistence.storageClass) }}
{{- fail "persistence cannot change after the installation: edit the PersistentVolumeClaims instead" }}
{{- end }}
{{- end }}
