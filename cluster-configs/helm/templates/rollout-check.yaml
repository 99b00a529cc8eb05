{{- /*
Runs files/rollout-check.mjs before a release changes anything. A StatefulSet ignores the disruption
budget, and restarts a healthy pod even while another one is down.
*/ -}}
{{- $name := print (include "helios.name" .) "-rollout-check" -}}
{{- $labels := include "helios.labels" (list . $name) -}}

{{- /* An upgrade that restarts no pod needs no check, but a later rollback to it may. */ -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "helios.name" .) -}}
{{- $hasSamePods := eq (dig "metadata" "annotations" "helios/pod-checksum" "" $live) (include "helios.storePod" . | sha256sum) -}}
{{- $isRolledOut := and $hasSamePods (eq (dig "spec" "updateStrategy" "type" "" $live) "RollingUpdate") -}}

apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "helios.namespace" $ }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if not $isRolledOut }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/sync-wave: "0"
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with .Values.membership.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "helios.jobPod" (list . .Values) | nindent 6 }}
      containers:
        - name: rollout-check
          {{- include "helios.jobContainer" . | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- .Files.Get "files/rollout-check.mjs" | nindent 14 }}
            - --
          args:
            - --wait=30
            - --namespace=$(NAMESPACE)
            - --workloads=deployment/{{ include "helios.name" . }}-smtp statefulset/{{ include "helios.name" . }}
            - --update-strategy={{ .Values.updateStrategy | default "RollingUpdate" }}
            {{- range include "helios.hosts" (list . 0 .Values.replicaCount) | splitList "," }}
            - http://{{ . }}:9090
            {{- end }}
          env: {{- include "helios.namespaceVariable" . | nindent 12 }}
