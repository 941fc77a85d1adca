{{/* What both kinds of agents have in common. Each is called with the chart's context and "role". */}}

{{- define "concord.labels" -}}
app.kubernetes.io/name: concord
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: {{ .role }}
{{- end }}

{{- define "concord.name" -}}
{{ printf "%s-%s" (.Release.Name | trunc 40 | trimSuffix "-") .role }}
{{- end }}

{{- define "concord.config" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "concord.name" . }}
  labels: {{- include "concord.labels" . | nindent 4 }}
data:
  {{ .role }}.hcl: |
    {{- .config | nindent 4 }}
{{- end }}

{{- define "concord.podMetadata" -}}
labels: {{- include "concord.labels" . | nindent 2 }}
annotations:
  # Another configuration replaces the pods.
  checksum/config: {{ .config | sha256sum }}
{{- end }}

{{/* The first arguments of every agent, and where its files are. */}}
{{- define "concord.agent" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: data, mountPath: /var/lib/concord}
  - {name: config, mountPath: /etc/concord.d, readOnly: true}
  {{- if .Values.secret }}
  - {name: secret, mountPath: /etc/concord.secret, readOnly: true}
  {{- end }}
args:
  - agent
  - -data-dir=/var/lib/concord
  - -config-dir=/etc/concord.d
  {{- if .Values.secret }}
  - -config-dir=/etc/concord.secret
  {{- end }}
  - -datacenter={{ .Values.datacenter }}
  - -client=0.0.0.0
  - -advertise=$(POD_IP)
  # The name has the addresses of all servers, also of those that are not ready.
  - -retry-join={{ .Release.Name | trunc 40 | trimSuffix "-" }}-server
{{- end }}

{{- define "concord.volumes" -}}
- name: config
  configMap: {name: {{ include "concord.name" . }}}
{{- if .Values.secret }}
- name: secret
  secret: {secretName: {{ .Values.secret }}}
{{- end }}
{{- end }}

{{- define "concord.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .settings.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .settings.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* An agent lives as long as it answers. It tells its version without a token, and without any server. */}}
{{- define "concord.liveness" -}}
startupProbe:
  httpGet: {path: /v1/agent/version, port: http}
  periodSeconds: 2
  # A server that reads a large snapshot takes a while.
  failureThreshold: 300
livenessProbe:
  httpGet: {path: /v1/agent/version, port: http}
  timeoutSeconds: 10
  failureThreshold: 6
{{- if eq .role "server" }}
# A server is ready when it votes and the voter that it replaces is gone, so that a rolling update may stop the next one.
{{- else }}
# A client agent is ready as long as it has contact with a server.
{{- end }}
# This is /v1/agent/ready, in a form that also works with an image that lacks that route.
readinessProbe:
  httpGet: {path: "/v1/health/node/none?consistent{{ if eq .role "server" }}&voter{{ end }}&ready", port: http}
  periodSeconds: 5
  timeoutSeconds: 5
{{- end }}
