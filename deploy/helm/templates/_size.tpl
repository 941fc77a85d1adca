{{/*
Changes of the number of servers. Each template is called with the StatefulSet's "name", the "release", the values
"replicas" and "shrinkTo", the "checksum" of the pods' template, and "live", which is the StatefulSet as it is now.
That is empty at an installation, and for tools that only render the chart.
*/}}

{{/* Refuses a change that could cost the quorum. */}}
{{- define "concord.checkSize" -}}
{{- if ge .shrinkTo .replicas }}
  {{- fail "server.shrinkTo must be below server.replicas: in the upgrade that removes the last server, set it to 0" }}
{{- else if not .live }}
{{- else if lt .replicas (int .live.spec.replicas) }}
  {{- include "concord.checkShrink" . }}
{{- else if and .shrinkTo (gt .replicas (int .live.spec.replicas)) }}
  {{- fail "server.shrinkTo is set, but server.replicas grows: add --set server.shrinkTo=0" }}
{{- else if .shrinkTo }}
  {{- include "concord.checkUnchanged" . }}
{{- end }}
{{- end }}

{{/* A server that restarts while another one leaves would be missing from the quorum. */}}
{{- define "concord.checkUnchanged" -}}
{{- if ne .checksum (dig "annotations" "checksum/pod" "" .live.spec.template.metadata) }}
  {{- fail (print "an upgrade that changes the servers' pods cannot also remove servers: make that change first, with "
    "--set server.replicas=" .live.spec.replicas ",server.shrinkTo=0") }}
{{- end }}
{{- end }}

{{/*
A server that only stops keeps its vote. So the surplus ones have to leave, one at a time, and that needs all others.
If all surplus pods are down already, as when there were no nodes for them, they go as they are.
*/}}
{{- define "concord.checkShrink" -}}
{{- $before := int .live.spec.replicas }}
{{- $voting := false }}
{{- $unprepared := list }}
{{- $unsettled := list }}
{{- range $i := until $before }}
  {{- $name := printf "%s-%d" $.name $i }}
  {{- $pod := lookup "v1" "Pod" $.release.Namespace $name }}
  {{- $notes := dig "metadata" "annotations" dict $pod }}
  {{- $leaves := eq (get $notes "concord/leaves") "true" }}
  {{- $surplus := ge $i (default $.replicas $.shrinkTo) }}
  {{- $ready := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
  {{- end }}
  {{- $voting = or $voting (and $ready (ge $i $.replicas)) }}
  {{- if and $ready $surplus (not $leaves) }}
    {{- $unprepared = append $unprepared $name }}
  {{- else if or (not $ready) (ne $leaves $surplus) (ne (get $notes "checksum/pod") $.checksum)
    (dig "metadata" "deletionTimestamp" "" $pod) }}
    {{- $unsettled = append $unsettled $name }}
  {{- end }}
{{- end }}
{{- with lookup "v1" "Pod" .release.Namespace (printf "%s-%d" .name $before) }}
  {{- $unsettled = append $unsettled .metadata.name }}
{{- end }}
{{- $to := default .replicas .shrinkTo }}
{{- if not $voting }}
{{- else if $unprepared }}
  {{- fail (print (join ", " $unprepared) " would stop without leaving the cluster, which can lose its quorum: "
    "first upgrade with --set server.replicas=" $before ",server.shrinkTo=" $to " and wait for the pods") }}
{{- else if lt (add1 .replicas) $before }}
  {{- fail (print "servers leave one at a time: first upgrade with --set server.replicas=" (sub $before 1)
    ",server.shrinkTo=" $to " and wait for the pods") }}
{{- else }}
  {{- include "concord.checkUnchanged" . }}
  {{- if $unsettled }}
    {{- fail (print "no server can leave while these pods are not ready, or are to be replaced or removed: "
      (join ", " $unsettled) ": wait for them, or upgrade with --set server.replicas=" $before ",server.shrinkTo=0 "
      "and begin again") }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Servers that have no cluster yet wait for the number that they were started with. So if the number changes while none is
ready, this yields another text, which replaces the pods.
*/}}
{{- define "concord.resizedWhileDown" -}}
{{- if and .live (ne .replicas (int .live.spec.replicas)) (not (dig "status" "readyReplicas" 0 .live)) }}
  {{- .release.Revision }}
{{- else }}
  {{- dig "spec" "template" "metadata" "annotations" "concord/resized-while-down" "" .live }}
{{- end }}
{{- end }}
