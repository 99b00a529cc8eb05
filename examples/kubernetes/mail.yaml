# Mail nodes that use the store in store.yaml. Set your domains and the server with your mailboxes in the ConfigMap.

apiVersion: v1
kind: ConfigMap
metadata:
  name: helios-smtp
data:
  smtp.yaml: |
    smtp:
      host: 0.0.0.0
      port: 2525
      hostname: mx.example.org
      relay_domains: [example.org]
    next_hop:
      routes:
        - { domain: example.org, host: "mailboxes.example.org:25" }
    metrics:
      host: 0.0.0.0
      port: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: helios-smtp
  labels: {app: helios-smtp}
spec:
  type: LoadBalancer
  # Preserves client addresses, which rate limits and relay rules depend on.
  externalTrafficPolicy: Local
  selector: {app: helios-smtp}
  ports:
    - {name: smtp, port: 25, targetPort: smtp}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: helios-smtp
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: helios-smtp}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: helios-smtp
  labels: {app: helios-smtp}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app: helios-smtp}
  template:
    metadata:
      labels: {app: helios-smtp}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      # The sum of preStop, smtp.drain_timeout and next_hop.drain_timeout, plus a margin.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: smtp
          image: helios:latest
          command: [bin/helios-smtp]
          args: [-config=/etc/helios/smtp.yaml]
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef: {name: helios, key: password}
            - name: NODE_ID
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The SRV records list the ready store nodes.
            - name: VALKEY_URL
              value: valkey+srv://:$(PASSWORD)@_redis._tcp.helios.$(NAMESPACE).svc.cluster.local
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
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/helios, readOnly: true}
      volumes:
        - name: config
          configMap: {name: helios-smtp}
