{{- /*
Runs -check-config before an upgrade changes anything. All pods of a workload share one ConfigMap,
so an invalid one would crash every pod that restarts. Each Job takes its image, arguments,
variables and volumes from the workload, and reads a copy of the new ConfigMap.
*/ -}}

{{- /* Takes the weight. The generated Secret comes before the Jobs, and the scale-down after them. */ -}}
{{- define "helios.checkHook" -}}
helm.sh/hook: pre-upgrade,pre-rollback
helm.sh/hook-weight: {{ quote . }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
argocd.argoproj.io/hook: PreSync
argocd.argoproj.io/sync-wave: {{ quote . }}
{{- end -}}

{{- $files := empty .Values.mail.enabled | ternary (list "store") (list "store" "mail") -}}
{{- range $file := empty .Values.skipConfigCheck | ternary $files list }}
{{- $objects := dict }}
{{- range include (printf "%s/%s.yaml" $.Template.BasePath $file) $ | splitList "\n---\n" }}
{{- $object := fromYaml . }}
{{- $_ := set $objects $object.kind $object }}
{{- end }}
{{- $name := print $objects.ConfigMap.metadata.name "-check" }}
{{- $labels := include "helios.labels" (list $ $name) }}
{{- $pod := ($objects.StatefulSet | default $objects.Deployment).spec.template.spec }}
{{- $container := first $pod.containers }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{- include "helios.checkHook" -1 | nindent 4 }}
data: {{- toYaml $objects.ConfigMap.data | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    {{- include "helios.checkHook" 0 | nindent 4 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with $.Values.membership.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "helios.pod" (list $ (eq $file "mail" | ternary $.Values.mail $.Values)) | nindent 6 }}
      {{- with ($pod.affinity).nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      restartPolicy: Never
      containers:
        - {{- pick $container "name" "command" "env" "volumeMounts" | toYaml | nindent 10 }}
          {{- include "helios.container" $ | nindent 10 }}
          args: {{- append $container.args "-check-config" | toYaml | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 256Mi}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- if eq $file "store" }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- range $pod.volumes }}
        {{- if ne .name "config" }}{{ toYaml (list .) | nindent 8 }}{{ end }}
        {{- end }}
{{- end }}
