# A store of three members. See docs/deploy/kubernetes.md.
# Generated from cluster-configs/helm: npx vitest run test/e2e/helm-chart -u
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: helios
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: helios}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: helios
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
data:
  atlasd.yaml: |
    atlas:
      report_primary: true
      requirepass_follow: true
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: helios
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
  annotations:
    helios/volume-size: 10Gi
spec:
  serviceName: helios-members
  replicas: 3
  # Pods start in parallel, because readiness needs a quorum. Updates still roll one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  selector:
    matchLabels: {app: helios}
  template:
    metadata:
      labels:
        app: helios
        app.kubernetes.io/instance: helios
        app.kubernetes.io/name: helios
      annotations:
        checksum/config: "6ee35a55a64822030695cb52916a8a9afbe33faef5b81372f0a2b3af9c3509c9"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: helios
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: helios}
      containers:
        - name: atlasd
          image: "helios:latest"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          args:
            - -config=/etc/helios-config/atlasd.yaml
            - -data-dir=/data
            - -listen=:6379
            # Clients in other namespaces need the full name.
            - -advertise-addr=$(POD_NAME).helios-members.$(NAMESPACE).svc.cluster.local:6379
            - -raft=true
            - -raft-node-id=$(POD_NAME)
            - -raft-addr=:7000
            - -raft-advertise-addr=$(POD_NAME).helios-members:7000
            - -raft-data-dir=/data/raft
            - -metrics-port=:9090
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The first three pods form the cluster. Scaling never changes this list.
            - name: HELIOS_RAFT_PEERS
              value: "helios-0:helios-0.helios-members:7000,helios-1:helios-1.helios-members:7000,helios-2:helios-2.helios-members:7000"
            - {name: HELIOS_REQUIREPASS_FILE, value: /etc/helios/password}
            - {name: HELIOS_CLUSTER_SECRET_FILE, value: /etc/helios/cluster-secret}
            # For helios-cli in kubectl exec.
            - {name: HELIOS_PASSWORD_FILE, value: /etc/helios/password}
            # Restores need scratch files, and the root file system is read-only.
            - {name: TMPDIR, value: /data}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: members, containerPort: 7000}
            - {name: metrics, containerPort: 9090}
          # /livez succeeds while the data loads, however long that takes.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          # An endless script blocks every member for up to a minute, and would run again after a restart.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Keep serving until the Services no longer route to this pod.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/helios-config, readOnly: true}
            - {name: secret, mountPath: /etc/helios, readOnly: true}
      volumes:
        - name: config
          configMap: {name: helios}
        - name: secret
          secret:
            secretName: "helios"
            defaultMode: 288 # 0440
            items:
              - {key: password, path: password}
              - {key: cluster-secret, path: cluster-secret}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: helios-members
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  # Members must resolve each other before they are ready, because readiness needs a quorum.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: helios}
  ports:
    - {name: members, port: 7000}
    - {name: redis, port: 6379}
---
apiVersion: v1
kind: Service
metadata:
  name: helios
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  # For clients that accept several addresses: resolves to all ready nodes.
  clusterIP: None
  selector: {app: helios}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: v1
kind: Service
metadata:
  name: helios-redis
  labels:
    app: helios
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  # For clients that accept one address: routes each connection to a ready node.
  type: ClusterIP
  selector: {app: helios}
  ports:
    - {name: redis, port: 6379}
