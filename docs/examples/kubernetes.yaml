# Three nodes, of which one works, and a Service that always leads to it. `kubectl get lease orders` shows which one. Before this, load the image
# into your registry, and:
#
#   understudy keygen -o cluster.key
#   kubectl create secret generic orders-key --from-file=cluster.key
#
# Change the image's name below, and the workflow.
apiVersion: v1
kind: ConfigMap
metadata: {name: orders}
data:
  bootstrap.properties: |
    cluster.name=orders
    failover.key.file=/etc/understudy-key/cluster.key
    cachesync.store=disk
    management.listen=0.0.0.0:9180
    metrics.listen=0.0.0.0:9464
    hooks.on.role=understudy pod-label
    log.format=json
  profiler.properties: |
    profiler.plugin.factory=kubernetes,metrics
  adapter.yaml: |
    adapter:
      id: orders
      compatibility: "0.6"
      http: {address: "0.0.0.0:8080"}
      channels:
        - id: web
          workflows:
            - id: orders
              consumer: {http_server: {path: /orders}}
              producer: {fs: {directory: out, create: true}}
              on-error: store
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  labels: {app: orders}
spec:
  # Two are enough for the election. With three, messages in flight are still on two machines while one node is away.
  replicas: 3
  serviceName: orders-nodes
  # No node waits for another one to be ready.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: orders}}
  template:
    metadata:
      labels: {app: orders}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9464"}
    spec:
      serviceAccountName: orders
      # Longer than stop.timeout and hooks.timeout together: a node that is told to end finishes its work and hands over. No preStop is needed.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # A machine that is lost should cost one node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: orders}}
      containers:
        - name: understudy
          image: registry.example/understudy:0.6.0
          args: [-Dnode.id=$(POD_NAME), -Dfailover.interface=$(POD_IP), bootstrap.properties]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          ports:
            - {name: http, containerPort: 8080}
            - {name: management, containerPort: 9180}
            - {name: metrics, containerPort: 9464}
          startupProbe: {httpGet: {path: /livez, port: management}, periodSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /livez, port: management}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: management}, periodSeconds: 2, failureThreshold: 1}
          resources:
            requests: {cpu: 200m, memory: 512Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/understudy}
            - {name: config, mountPath: /etc/understudy}
            - {name: key, mountPath: /etc/understudy-key}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: orders}}
        - {name: key, secret: {secretName: orders-key, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 5Gi}}
---
# Names for the nodes, which a StatefulSet asks for. They find each other by the Leases.
apiVersion: v1
kind: Service
metadata: {name: orders-nodes}
spec:
  clusterIP: None
  selector: {app: orders}
---
# Leads to the master: hooks.on.role labels its pod.
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders, understudy/role: master}
  ports:
    - {name: http, port: 80, targetPort: http}
---
# Maintenance of machines takes one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: orders}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: orders}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: orders}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: orders}
rules:
  # The election, and the label of the master.
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: orders}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: orders}
subjects:
  - {kind: ServiceAccount, name: orders}
