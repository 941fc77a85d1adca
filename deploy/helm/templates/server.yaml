{{- $agent := merge (dict "role" "server" "settings" .Values.server "config" .Values.server.config) . }}
{{- $name := include "concord.name" $agent }}
{{- $shrinkTo := int .Values.server.shrinkTo }}
{{- $pod := list (include "concord.podMetadata" $agent | fromYaml) (include "concord.serverPod" $agent | fromYaml) }}
{{- $checksum := toJson $pod | sha256sum }}
{{- $change := dict "name" $name "release" .Release "checksum" $checksum "shrinkTo" $shrinkTo
  "replicas" (int .Values.server.replicas) "live" (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- include "concord.checkSize" $change }}
{{ include "concord.config" $agent }}
---
# The number is not in the pods' template, so that another one restarts no server.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-size
  labels: {{- include "concord.labels" $agent | nindent 4 }}
data:
  replicas: "{{ .Values.server.replicas }}"
---
# The servers find each other by this name before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "concord.labels" $agent | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "concord.labels" $agent | nindent 4 }}
  ports:
    - {name: server, port: 8300}
    - {name: serf-lan, port: 8301}
    - {name: serf-lan-udp, port: 8301, protocol: UDP}
    - {name: serf-wan, port: 8302}
    - {name: serf-wan-udp, port: 8302, protocol: UDP}
---
# HTTP and DNS of the servers that are ready. Kubernetes' own DNS can forward the domain "consul" to it.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | trunc 40 | trimSuffix "-" }}
  labels: {{- include "concord.labels" $agent | nindent 4 }}
spec:
  selector: {{- include "concord.labels" $agent | nindent 4 }}
  ports:
    - {name: http, port: 8500, targetPort: http}
    - {name: dns, port: 53, targetPort: dns}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
---
# Kubernetes may take away one server at a time, and the others still have a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "concord.labels" $agent | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "concord.labels" $agent | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "concord.labels" $agent | nindent 4 }}
spec:
  serviceName: {{ $name }}
  # Lowering this number by hand can lose the quorum: see "Change the number of servers" in docs/install.md.
  replicas: {{ .Values.server.replicas }}
  # The first servers need each other to become ready.
  podManagementPolicy: Parallel
  # With server.shrinkTo, only the surplus pods are replaced.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: {{ $shrinkTo }}}
  selector:
    matchLabels: {{- include "concord.labels" $agent | nindent 6 }}
  template:
    metadata: {{- include "concord.podMetadata" $agent | nindent 6 }}
        # The chart compares these before it removes servers.
        checksum/pod: {{ $checksum }}
        concord/leaves: "{{ gt $shrinkTo 0 }}"
        {{- with include "concord.resizedWhileDown" $change }}
        concord/resized-while-down: {{ quote . }}
        {{- end }}
    spec: {{- include "concord.serverPod" (merge (dict "leaves" (gt $shrinkTo 0)) $agent) | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.server.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.server.storage }}
