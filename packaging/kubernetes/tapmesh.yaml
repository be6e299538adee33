# tapmesh as the pod network of a Kubernetes cluster. Use this directory as a Kustomize base, or set the image and
# apply this file. See docs/how-to/kubernetes.md.
apiVersion: v1
kind: Namespace
metadata:
  name: tapmesh
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
# The first node stores the worker token and the managers' addresses here. Applying this file again keeps them.
apiVersion: v1
kind: Secret
metadata:
  name: tapmesh
  namespace: tapmesh
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tapmesh
  namespace: tapmesh
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: tapmesh
  namespace: tapmesh
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [tapmesh]
    verbs: [get, patch]
  # A node without a pod of the DaemonSet has been deleted.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: tapmesh
  namespace: tapmesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: tapmesh
subjects:
  - kind: ServiceAccount
    name: tapmesh
    namespace: tapmesh
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: tapmesh
rules:
  # To enforce NetworkPolicy.
  - apiGroups: [""]
    resources: [pods, namespaces]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch]
  # To choose the managers, and to check the subnet.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  # To clear the condition NetworkUnavailable. admission.yaml restricts this.
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: tapmesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: tapmesh
subjects:
  - kind: ServiceAccount
    name: tapmesh
    namespace: tapmesh
---
# For the service discovery of Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: tapmesh-metrics
  namespace: tapmesh
  labels:
    app.kubernetes.io/name: tapmesh
  annotations:
    prometheus.io/scrape: "true"
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: tapmesh
  ports:
    - {name: metrics, port: 9464}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: tapmesh
  namespace: tapmesh
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: tapmesh
  # The new pod starts beside the old one, which forwards packets until the new one takes over.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tapmesh
    spec:
      serviceAccountName: tapmesh
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      hostNetwork: true
      # To find the processes of a pod's network namespace, and to take over the previous pod's sockets.
      hostPID: true
      dnsPolicy: Default
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      containers:
        - name: tapmesh
          image: localhost/tapmesh
          imagePullPolicy: IfNotPresent
          command: [tapmesh, _kubernetes]
          env:
            # The cluster CIDR. It and encryption cannot change after installation. Dual-stack: 10.244.0.0/16,fd00:244::/64
            - name: TAPMESH_SUBNET
              value: 10.244.0.0/16
            - name: TAPMESH_ENCRYPTED
              value: "false"
            # From 1 to 5. Only these nodes hold the CA key.
            - name: TAPMESH_MANAGERS
              value: "5"
            # Not declared under "ports": on the host network, that would keep a new pod from starting beside the old.
            - name: TAPMESH_METRICS_PORT
              value: "9464"
            # YAML, as in docs/reference/settings.md. For example: "{underlay: {device: eth1}, plane: {workers: 2}}"
            - name: TAPMESH_SETTINGS
              value: ""
            # Messages then give advice for Kubernetes instead of systemd.
            - name: TAPMESH_IN_DAEMONSET
              value: "true"
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: NODE_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
          securityContext:
            privileged: true
          # No limits: this container forwards all traffic between this node's pods and other nodes.
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
          readinessProbe:
            exec:
              command: [test, -e, /run/tapmesh-ready]
            periodSeconds: 5
            timeoutSeconds: 5
          # The agent recreates this file as long as the daemon responds, also without the API server and the managers.
          livenessProbe:
            exec:
              command: [rm, /dev/shm/tapmesh-alive]
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
            terminationGracePeriodSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: state, mountPath: /var/lib/tapmesh}
            - {name: cache, mountPath: /var/cache/tapmesh}
            - {name: run, mountPath: /run/tapmesh}
            # The runtime mounts the pods' namespaces here, and the daemon's names for them must outlive this container.
            - {name: netns, mountPath: /run/netns, mountPropagation: Bidirectional}
            - {name: cni-bin, mountPath: /opt/cni/bin}
            - {name: cni-conf, mountPath: /etc/cni/net.d}
      volumes:
        - {name: state, hostPath: {path: /var/lib/tapmesh, type: DirectoryOrCreate}}
        - {name: cache, hostPath: {path: /var/cache/tapmesh, type: DirectoryOrCreate}}
        - {name: run, hostPath: {path: /run/tapmesh, type: DirectoryOrCreate}}
        - {name: netns, hostPath: {path: /run/netns, type: DirectoryOrCreate}}
        # Change only these two paths if the container runtime uses other directories.
        - {name: cni-bin, hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}}
        - {name: cni-conf, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
