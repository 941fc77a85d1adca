{{/* The spec of a server's pod. With "leaves", the server leaves the cluster when the pod is deleted. */}}
{{- define "concord.serverPod" -}}
{{ include "concord.pod" . }}
terminationGracePeriodSeconds: 30
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "concord.labels" . | nindent 12 }}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "concord.labels" . | nindent 8 }}
{{- with .Values.server.snapshotImage }}
initContainers:
  - name: snapshot
    image: {{ quote . }}
    workingDir: /var/lib/concord
    # The last pause lets the kubectl exec end that has put the file in place.
    command: [sh, -c, "until [ -e initial.snap ] || [ -e server ]; do sleep 1; done; sleep 1"]
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    volumeMounts:
      - {name: data, mountPath: /var/lib/concord}
    resources: {{- toYaml $.Values.server.resources | nindent 6 }}
{{- end }}
containers:
  - name: server
    {{- include "concord.agent" . | nindent 4 }}
      - -server
      - -bootstrap-expect=$(SERVERS)
      - -node=$(POD_NAME)
      {{- if .leaves }}
      - -hcl=leave_on_terminate = true
      {{- end }}
    env:
      - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      - {name: SERVERS, valueFrom: {configMapKeyRef: {name: {{ include "concord.name" . }}-size, key: replicas}}}
    ports:
      - {name: http, containerPort: 8500}
      - {name: dns, containerPort: 8600}
      - {name: dns-udp, containerPort: 8600, protocol: UDP}
      - {name: server, containerPort: 8300}
      - {name: serf-lan, containerPort: 8301}
      - {name: serf-lan-udp, containerPort: 8301, protocol: UDP}
      - {name: serf-wan, containerPort: 8302}
      - {name: serf-wan-udp, containerPort: 8302, protocol: UDP}
    {{- include "concord.liveness" . | nindent 4 }}
    resources: {{- toYaml .Values.server.resources | nindent 6 }}
volumes: {{- include "concord.volumes" . | nindent 2 }}
{{- end }}
