# Three nodes of the store. docs/deploy/kubernetes.md has the commands, and how the secret is made.

apiVersion: v1
kind: Service
metadata:
  name: helios-members
  labels: {app: helios}
spec:
  # Members must resolve each other before they are ready, because readiness needs a quorum.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: helios}
  ports:
    - {name: members, port: 7000}
---
apiVersion: v1
kind: Service
metadata:
  name: helios
  labels: {app: helios}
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
  labels: {app: helios}
spec:
  # For programs that take one address: each connection goes to a node that is ready.
  selector: {app: helios}
  ports:
    - {name: redis, port: 6379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: helios
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: helios}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: helios
  labels: {app: helios}
spec:
  serviceName: helios-members
  replicas: 3
  # Pods start in parallel, because readiness needs a quorum. Updates still roll one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: helios}
  template:
    metadata:
      labels: {app: helios}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: helios}
      containers:
        - name: atlasd
          image: helios:latest
          args:
            - -data-dir=/data
            - -listen=:6379
            - -raft=true
            - -raft-node-id=$(POD_NAME)
            - -raft-addr=:7000
            - -raft-advertise-addr=$(POD_NAME).helios-members:7000
            - -raft-data-dir=/data/raft
            - -metrics-port=:9090
            # The Service helios-redis also routes to followers, and some clients refuse to write to a replica.
            - -report-primary=true
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Only for the first start. Nodes that are added later need no entry.
            - name: HELIOS_RAFT_PEERS
              value: "helios-0:helios-0.helios-members:7000,helios-1:helios-1.helios-members:7000,helios-2:helios-2.helios-members:7000"
            - {name: HELIOS_REQUIREPASS_FILE, value: /etc/helios/password}
            - {name: HELIOS_CLUSTER_SECRET_FILE, value: /etc/helios/cluster-secret}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: members, containerPort: 7000}
            - {name: metrics, containerPort: 9090}
          # /livez succeeds while data is loaded, however long that takes; /readyz when the node serves clients.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Wait until the Service stops routing to this pod. The node then transfers leadership and exits.
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /etc/helios, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: helios, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
