# docs/guides/functions.md explains these objects.
apiVersion: v1
kind: Service
metadata: {name: jobs}
spec:
  clusterIP: None
  publishNotReadyAddresses: true   # a pod becomes ready only after it has found the others
  selector: {app: jobs}
  ports: [{name: node, port: 7101}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: jobs}
spec:
  maxUnavailable: 1                # two of the three servers must stay
  selector: {matchLabels: {app: jobs}}
---
# This volume stands in for the example's database. A real program does not need it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: jobs-db}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: jobs}
spec:
  serviceName: jobs
  replicas: 3
  podManagementPolicy: Parallel    # the first start waits for all three servers
  selector: {matchLabels: {app: jobs}}
  template:
    metadata: {labels: {app: jobs}}
    spec:
      terminationGracePeriodSeconds: 40   # more than the node's ShutdownTimeout
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: jobs}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: jobs
          image: registry.example.com/jobs:1
          args: [pod]
          env:
            - {name: JOBS_DIR, value: /db/jobs}
            - {name: JOBS_RELEASE, value: "1"}
          ports:
            - {name: node, containerPort: 7101}
            - {name: probes, containerPort: 8080}
          readinessProbe: {httpGet: {path: /readyz, port: probes}, periodSeconds: 2, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: probes}, timeoutSeconds: 10, failureThreshold: 6}
          resources:
            requests: {cpu: 100m, memory: 128Mi}   # a CPU limit could throttle the node until it loses its lease
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: db, mountPath: /db}
      volumes:
        - {name: tls, secret: {secretName: jobs-tls, defaultMode: 0440}}
        - {name: db, persistentVolumeClaim: {claimName: jobs-db}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 2Gi}}
