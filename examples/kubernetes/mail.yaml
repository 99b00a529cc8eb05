# Mail nodes. Set your domains and your mailbox server in the ConfigMap. See docs/deploy/kubernetes.md.
# Generated from cluster-configs/helm: npx vitest run test/e2e/helm-chart -u
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: helios-smtp
  labels:
    app: helios-smtp
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: helios-smtp}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: helios-smtp
  labels:
    app: helios-smtp
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
data:
  # Never add loopback to mynetworks: behind a service mesh, that makes an open relay.
  smtp.yaml: |
    next_hop:
      routes:
      - domain: example.org
        host: mailboxes.example.org:25
    smtp:
      hostname: mx.example.org
      mynetworks: []
      relay_domains:
      - example.org
---
apiVersion: v1
kind: Service
metadata:
  name: helios-smtp
  labels:
    app: helios-smtp
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  type: LoadBalancer
  # Preserves client addresses, which rate limits and relay rules depend on.
  externalTrafficPolicy: Local
  selector: {app: helios-smtp}
  ports:
    - {name: smtp, port: 25, targetPort: smtp}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: helios-smtp
  labels:
    app: helios-smtp
    app.kubernetes.io/instance: helios
    app.kubernetes.io/name: helios
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app: helios-smtp}
  template:
    metadata:
      labels:
        app: helios-smtp
        app.kubernetes.io/instance: helios
        app.kubernetes.io/name: helios
      annotations:
        checksum/config: "def62764cc1d01562d0243adcd61e40ccff24317e1aac373ee8057f278bfa99c"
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
      # The sum of preStop, smtp.drain_timeout and next_hop.drain_timeout, plus a margin.
      terminationGracePeriodSeconds: 75
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: helios-smtp}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: helios-smtp}
      containers:
        - name: smtp
          image: "helios:latest"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [bin/helios-smtp]
          args:
            - -config=/etc/helios-config/smtp.yaml
            - -smtp-ports=relay:2525
          env:
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The SRV records list the ready store nodes.
            - name: VALKEY_URL
              value: valkey+srv://_redis._tcp.helios.$(NAMESPACE).svc.cluster.local
            - {name: STORE_PASSWORD_FILE, value: /etc/helios/password}
            # Without a token, any client behind a service mesh could start maintenance mode.
            - {name: METRICS_TOKEN_FILE, value: /etc/helios/password}
            - name: LISTS_SECRET
              valueFrom:
                secretKeyRef: {name: "helios", key: lists-secret, optional: true}
            # For helios-cli in kubectl exec.
            - {name: HELIOS_PASSWORD_FILE, value: /etc/helios/password}
            # IPv4 and IPv6. The image sets these variables, so the file cannot.
            - {name: SMTP_HOST, value: "::"}
            - {name: METRICS_HOST, value: "::"}
          ports:
            - {name: smtp, containerPort: 2525}
            - {name: metrics, containerPort: 8080}
          # Liveness ignores store outages, because a restart would not help.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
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
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 256Mi
          volumeMounts:
            - {name: config, mountPath: /etc/helios-config, readOnly: true}
            - {name: secret, mountPath: /etc/helios, readOnly: true}
      volumes:
        - name: config
          configMap: {name: helios-smtp}
        - name: secret
          secret:
            secretName: "helios"
            defaultMode: 288 # 0440
            items:
              - {key: password, path: password}
