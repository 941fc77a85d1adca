# Written by deploy/check -write, from the Helm chart with its defaults.
---
# Source: concord/templates/server.yaml
# Kubernetes may take away one server at a time, and the others still have a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: concord-server
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: concord
      app.kubernetes.io/instance: concord
      app.kubernetes.io/component: server
---
# Source: concord/templates/client.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: concord-client
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: client
data:
  client.hcl: |
---
# Source: concord/templates/server.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: concord-server
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
data:
  server.hcl: |
    ui_config { enabled = true }
---
# Source: concord/templates/server.yaml
# The number is not in the pods' template, so that another one restarts no server.
apiVersion: v1
kind: ConfigMap
metadata:
  name: concord-server-size
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
data:
  replicas: "3"
---
# Source: concord/templates/server.yaml
# The servers find each other by this name before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: concord-server
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
  ports:
    - {name: server, port: 8300}
    - {name: serf-lan, port: 8301}
    - {name: serf-lan-udp, port: 8301, protocol: UDP}
    - {name: serf-wan, port: 8302}
    - {name: serf-wan-udp, port: 8302, protocol: UDP}
---
# Source: concord/templates/server.yaml
# HTTP and DNS of the servers that are ready. Kubernetes' own DNS can forward the domain "consul" to it.
apiVersion: v1
kind: Service
metadata:
  name: concord
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
spec:
  selector:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
  ports:
    - {name: http, port: 8500, targetPort: http}
    - {name: dns, port: 53, targetPort: dns}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
---
# Source: concord/templates/client.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: concord-client
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: client
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: concord
      app.kubernetes.io/instance: concord
      app.kubernetes.io/component: client
  template:
    metadata:
      labels:
        app.kubernetes.io/name: concord
        app.kubernetes.io/instance: concord
        app.kubernetes.io/component: client
      annotations:
        # Another configuration replaces the pods.
        checksum/config: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # A client agent leaves the cluster first, which takes up to 15 seconds.
      terminationGracePeriodSeconds: 30
      containers:
        - name: client
          image: "concord:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concord}
            - {name: config, mountPath: /etc/concord.d, readOnly: true}
          args:
            - agent
            - -data-dir=/var/lib/concord
            - -config-dir=/etc/concord.d
            - -datacenter=dc1
            - -client=0.0.0.0
            - -advertise=$(POD_IP)
            # The name has the addresses of all servers, also of those that are not ready.
            - -retry-join=concord-server
            - -node=$(NODE_NAME)
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          ports:
            # Pods find their node's address in status.hostIP.
            - {name: http, containerPort: 8500, hostPort: 8500}
            - {name: dns, containerPort: 8600}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
            - {name: serf-lan, containerPort: 8301}
            - {name: serf-lan-udp, containerPort: 8301, protocol: UDP}
          startupProbe:
            httpGet: {path: /v1/agent/version, port: http}
            periodSeconds: 2
            # A server that reads a large snapshot takes a while.
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /v1/agent/version, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          # A client agent is ready as long as it has contact with a server.
          # This is /v1/agent/ready, in a form that also works with an image that lacks that route.
          readinessProbe:
            httpGet: {path: "/v1/health/node/none?consistent&ready", port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 64Mi
      volumes:
        - name: data
          emptyDir: {}
        - name: config
          configMap: {name: concord-client}

---
# Source: concord/templates/server.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: concord-server
  labels:
    app.kubernetes.io/name: concord
    app.kubernetes.io/instance: concord
    app.kubernetes.io/component: server
spec:
  serviceName: concord-server
  # Lowering this number by hand can lose the quorum: see "Change the number of servers" in docs/install.md.
  replicas: 3
  # The first servers need each other to become ready.
  podManagementPolicy: Parallel
  # With server.shrinkTo, only the surplus pods are replaced.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: concord
      app.kubernetes.io/instance: concord
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: concord
        app.kubernetes.io/instance: concord
        app.kubernetes.io/component: server
      annotations:
        # Another configuration replaces the pods.
        checksum/config: a1061bd0c795ff3b30e51eba04475ff05277f5a12a4c09eec8a202a368365746
        # The chart compares these before it removes servers.
        checksum/pod: b004a57374be1bc608dcb46b9e8c37142b556e4fff5ab8576b39c945504a9541
        concord/leaves: "false"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: concord
                  app.kubernetes.io/instance: concord
                  app.kubernetes.io/component: server
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: concord
              app.kubernetes.io/instance: concord
              app.kubernetes.io/component: server
      containers:
        - name: server
          image: "concord:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concord}
            - {name: config, mountPath: /etc/concord.d, readOnly: true}
          args:
            - agent
            - -data-dir=/var/lib/concord
            - -config-dir=/etc/concord.d
            - -datacenter=dc1
            - -client=0.0.0.0
            - -advertise=$(POD_IP)
            # The name has the addresses of all servers, also of those that are not ready.
            - -retry-join=concord-server
            - -server
            - -bootstrap-expect=$(SERVERS)
            - -node=$(POD_NAME)
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SERVERS, valueFrom: {configMapKeyRef: {name: concord-server-size, key: replicas}}}
          ports:
            - {name: http, containerPort: 8500}
            - {name: dns, containerPort: 8600}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
            - {name: server, containerPort: 8300}
            - {name: serf-lan, containerPort: 8301}
            - {name: serf-lan-udp, containerPort: 8301, protocol: UDP}
            - {name: serf-wan, containerPort: 8302}
            - {name: serf-wan-udp, containerPort: 8302, protocol: UDP}
          startupProbe:
            httpGet: {path: /v1/agent/version, port: http}
            periodSeconds: 2
            # A server that reads a large snapshot takes a while.
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /v1/agent/version, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          # A server is ready when it votes and the voter that it replaces is gone, so that a rolling update may stop the next one.
          # This is /v1/agent/ready, in a form that also works with an image that lacks that route.
          readinessProbe:
            httpGet: {path: "/v1/health/node/none?consistent&voter&ready", port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
      volumes:
        - name: config
          configMap: {name: concord-server}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
