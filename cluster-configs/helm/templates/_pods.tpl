{{/* The parts that the pods of the store, the mail nodes and the Jobs have in common. */}}

{{/* Takes the root and the workload's values. */}}
{{- define "helios.pod" -}}
{{- $root := index . 0 -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{- toYaml $root.Values.podSecurityContext | nindent 2 }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick (index . 1) "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "helios.container" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
image: "{{ .Values.image.repository }}:{{ kindIs "string" $tag | ternary $tag (int64 $tag) }}"
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* Takes the root and the values of the workload on whose nodes the Job runs. */}}
{{- define "helios.jobPod" -}}
{{ include "helios.pod" . }}
{{- with ((index . 1).affinity).nodeAffinity }}
affinity:
  nodeAffinity: {{- toYaml . | nindent 4 }}
{{- end }}
restartPolicy: Never
{{- end }}

{{/* A ResourceQuota rejects pods that lack any of the requests and limits that it counts. */}}
{{- define "helios.jobContainer" -}}
{{ include "helios.container" . }}
resources:
  {{- with .Values.membership.resources }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  requests: {cpu: 50m, memory: 128Mi}
  limits: {cpu: 500m, memory: 256Mi}
  {{- end }}
{{- end }}

{{/*
Takes the root, and the volumes or variables of a Job that runs before a release. Argo CD runs such
Jobs on the first sync too, and a pod would wait forever for a Secret or ConfigMap that the same
sync creates. Only helm upgrade keeps requiring them, so that a misspelt name fails early.
*/}}
{{- define "helios.optionalSources" -}}
{{- $items := deepCopy (index . 1) -}}
{{- if not (index . 0).Release.IsUpgrade -}}
{{- range $items -}}
{{- with .secret | default .configMap | default (.valueFrom).secretKeyRef | default (.valueFrom).configMapKeyRef -}}
{{- $_ := set . "optional" true -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $items -}}
{{- end }}

{{- define "helios.namespaceVariable" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef: {fieldPath: metadata.namespace}
{{- end }}

{{/* Takes the `path` of the liveness probe, and the number of `failures` that restart the pod. */}}
{{- define "helios.lifecycle" -}}
livenessProbe:
  httpGet: {path: {{ .path }}, port: metrics}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: {{ .failures }}
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 3
lifecycle:
  # Keep serving until the Services no longer route to this pod.
  preStop:
    exec: {command: [sleep, "5"]}
{{- end }}

{{/* Takes the value of "app" and a topology key. */}}
{{- define "helios.spread" -}}
- topologyKey: {{ index . 1 }}
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
  labelSelector:
    matchLabels: {app: {{ index . 0 }}}
{{- end }}

{{/* Whole directories, because Kubernetes never updates a subPath mount. */}}
{{- define "helios.credentialMounts" -}}
- {name: secret, mountPath: /etc/helios, readOnly: true}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /etc/helios-tls, readOnly: true}
{{- end }}
{{- end }}

{{/* Clients never get the cluster secret, and get the private key only for client authentication. */}}
{{- define "helios.clientVolumes" -}}
- name: secret
  secret:
    secretName: {{ include "helios.secretName" . | quote }}
    defaultMode: 288 # 0440
    items:
      - {key: password, path: password}
{{- if .Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ quote .Values.tls.existingSecret }}
    defaultMode: 288 # 0440
    {{- if not .Values.tls.authClients }}
    items:
      - {key: ca.crt, path: ca.crt}
    {{- end }}
{{- end }}
{{- end }}

{{/* Continues the env list of a container that reads or writes backups. */}}
{{- define "helios.backupEnvironment" }}  # Restores need scratch files, and the root file system is read-only.
  - {name: TMPDIR, value: /data}
  {{- with .Values.backup.region }}
  - {name: AWS_REGION, value: {{ quote . }}}
  {{- end }}
  {{- if eq (toString .Values.backup.credentials) "metadata" }}
  - {name: HELIOS_BACKUP_CREDENTIALS, value: metadata}
  {{- end }}
  {{- if .Values.backup.googleKeySecret }}
  - {name: GOOGLE_APPLICATION_CREDENTIALS, value: /etc/helios-google/google.json}
  {{- end }}
  {{- with .Values.backup.endpoint }}
  - {name: AWS_ENDPOINT_URL_S3, value: {{ quote . }}}
  {{- end }}
  {{- with .Values.extraEnv }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with .Values.backup.existingSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}

{{- define "helios.cliEnvironment" -}}
# For helios-cli in kubectl exec.
- {name: HELIOS_PASSWORD_FILE, value: /etc/helios/password}
{{- if .Values.tls.existingSecret }}
- {name: HELIOS_PROFILE, value: /etc/helios-config/cli.yaml}
{{- end }}
{{- end }}
