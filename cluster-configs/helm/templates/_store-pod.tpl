{{/* The pod template of the store. A change restarts the members. */}}
{{- define "helios.storePod" -}}
{{- $name := include "helios.name" . -}}
{{- $config := include "helios.storeConfig" . -}}

{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "app" $name)) -}}
{{- $hard := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) -}}
{{- $soft := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- if not (hasKey $affinity "podAntiAffinity") -}}
{{- $_ := set $affinity "podAntiAffinity" (eq .Values.podAntiAffinity "soft" | ternary $soft $hard) -}}
{{- end -}}

metadata:
  labels: {{- include "helios.labels" (list . $name .Values.podLabels) | nindent 4 }}
  annotations:
    checksum/config: {{ sha256sum $config | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "helios.pod" (list . .Values) | nindent 2 }}
  {{- if or .Values.serviceAccount.create .Values.serviceAccount.name }}
  serviceAccountName: {{ .Values.serviceAccount.name | default $name }}
  {{- end }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  affinity: {{- toYaml $affinity | nindent 4 }}
  topologySpreadConstraints:
    {{- with .Values.topologySpreadConstraints }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    {{- include "helios.spread" (list $name "topology.kubernetes.io/zone") | nindent 4 }}
    {{- end }}
  {{- if .Values.restore.from }}
  initContainers:
    # Fills the first pod's volume if it has no log, and all other pods report that they are empty.
    # A pod that is down or still loading, and so has no UUID, may hold a cluster's data.
    # The log is moved last, so an interrupted restore starts over. The other pods wait for
    # this one, and then join it.
    - name: restore
      {{- include "helios.container" . | nindent 6 }}
      command:
        - sh
        - -ec
        - |
          if [ "$POD_NAME" != {{ $name }}-0 ] || [ -e /data/appendonlydir ]; then exit; fi
          while :; do
            unknown=
            hosts=$(cat /etc/helios-config/other-pods)
            for host in $hosts; do
              info=$(bin/helios-cli --host="$host" call INFO raft) || info=
              if echo "$info" | grep -q '^raft_cluster_id:[[:alnum:]]'; then
                echo "Skipping the restore: $host has the data of a cluster"
                exit
              fi
              echo "$info" | grep -q '^raft_node_uuid:[[:alnum:]]' || unknown="$unknown $host"
            done
            [ -n "$unknown" ] || break
            echo "Waiting for these pods to report whether they have data:$unknown"
            sleep 2
          done
          rm -rf /data/restore /data/raft
          bin/helios-cli restore --data-dir=/data/restore --node-id="$POD_NAME" "$@"
          mv /data/restore/raft /data/restore/appendonlydir /data
          rm -r /data/restore
        - restore
      args:
        - {{ print "--from=" .Values.restore.from | quote }}
        {{- with .Values.restore.at }}
        - {{ print "--at=" . | quote }}
        {{- end }}
        {{- if .Values.restore.acceptOlder }}
        - --accept-older
        {{- end }}
        {{- if .Values.restore.identitySecret }}
        - --identity=/etc/helios-restore/backup.key
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        {{- include "helios.namespaceVariable" . | nindent 8 }}
        {{- include "helios.cliEnvironment" . | nindent 8 }}
      {{- include "helios.backupEnvironment" . | nindent 6 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/helios-config, readOnly: true}
        {{- if .Values.restore.identitySecret }}
        - {name: identity, mountPath: /etc/helios-restore, readOnly: true}
        {{- end }}
        {{- include "helios.credentialMounts" . | nindent 8 }}
        {{- if .Values.backup.googleKeySecret }}
        - {name: google-key, mountPath: /etc/helios-google, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- end }}
  containers:
    - name: atlasd
      {{- include "helios.container" . | nindent 6 }}
      args:
        - -config=/etc/helios-config/atlasd.yaml
        - -data-dir=/data
        - -listen=:{{ if .Values.tls.existingSecret }}0{{ else }}6379{{ end }}
        # Clients in other namespaces need the full name.
        - -advertise-addr=$(POD_NAME).{{ include "helios.memberDomain" . }}:6379
        - -raft=true
        - -raft-node-id=$(POD_NAME)
        - -raft-addr=:7000
        - -raft-advertise-addr=$(POD_NAME).{{ $name }}-members:7000
        - -raft-data-dir=/data/raft
        - -metrics-port=:9090
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef: {fieldPath: metadata.name}
        {{- include "helios.namespaceVariable" . | nindent 8 }}
        # The first three pods form the cluster. Scaling never changes this list.
        - name: HELIOS_RAFT_PEERS
          value: {{ include "helios.peers" (list . 3) | quote }}
        - {name: HELIOS_REQUIREPASS_FILE, value: /etc/helios/password}
        - {name: HELIOS_CLUSTER_SECRET_FILE, value: /etc/helios/cluster-secret}
        {{- with .Values.maxFeatureLevel }}
        # Not in the ConfigMap, which the pods of the previous version read too.
        - {name: HELIOS_MAX_FEATURE_LEVEL, value: {{ quote . }}}
        {{- end }}
        {{- include "helios.cliEnvironment" . | nindent 8 }}
      {{- include "helios.backupEnvironment" . | nindent 6 }}
      ports:
        {{- range $port, $number := include "helios.clientPorts" . | fromYaml }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
        - {name: members, containerPort: 7000}
        - {name: metrics, containerPort: 9090}
        {{- if .Values.dashboard.enabled }}
        - {name: dashboard, containerPort: 8443}
        {{- end }}
      # /livez succeeds while the data loads, however long that takes.
      startupProbe:
        httpGet: {path: /livez, port: metrics}
        periodSeconds: 1
        failureThreshold: 60
      # An endless script blocks every member for up to a minute, and would run again after a restart.
      {{- include "helios.lifecycle" (dict "path" "/livez" "failures" 30) | nindent 6 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: config, mountPath: /etc/helios-config, readOnly: true}
        {{- include "helios.credentialMounts" . | nindent 8 }}
        {{- if .Values.backup.googleKeySecret }}
        - {name: google-key, mountPath: /etc/helios-google, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    - name: secret
      secret:
        secretName: {{ include "helios.secretName" . | quote }}
        defaultMode: 288 # 0440
        items:
          - {key: password, path: password}
          - {key: cluster-secret, path: cluster-secret}
    {{- with .Values.tls.existingSecret }}
    - name: tls
      secret:
        secretName: {{ quote . }}
        defaultMode: 288 # 0440
    {{- end }}
    {{- if and .Values.restore.from .Values.restore.identitySecret }}
    - name: identity
      secret:
        secretName: {{ quote .Values.restore.identitySecret }}
        defaultMode: 288 # 0440
        # Pods must still start once the Secret has been deleted.
        optional: true
    {{- end }}
    {{- with .Values.backup.googleKeySecret }}
    - name: google-key
      secret:
        secretName: {{ quote . }}
        defaultMode: 288 # 0440
    {{- end }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
