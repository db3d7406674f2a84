{{- /* Refuses a number of pods that does not fit the members. */}}
{{- if .Values.master.enabled }}
{{- $replicas := int .Values.master.replicas }}
{{- $help := "see docs/reference/kubernetes.md#members" }}
{{- with dig "cluster" "members" "" .Values.master.config }}
  {{- range regexFindAll "lancemaster-[0-9]+" (toJson .) -1 }}
    {{- if ge (trimPrefix "lancemaster-" . | atoi) $replicas }}
      {{- fail (printf "master.replicas=%d leaves the member %s without a pod: set it back, or %s" $replicas . $help) }}
    {{- end }}
  {{- end }}
{{- else }}
  {{- $members := include "lancemaster.installedConfig" . | fromYaml | dig "cluster" "members" "" }}
  {{- if kindIs "map" $members }}
    {{- if ne (len $members) $replicas }}
      {{- fail (printf "the cluster has %d members, and master.replicas does not change them: set it back, or %s" (len $members) $help) }}
    {{- end }}
  {{- else if eq $replicas 1 }}
    {{- /* Of 1, 3 and 5, only 1 is less than a quorum of another. Under helm template, not even an empty list is found. */}}
    {{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
    {{- if or (not $claims) (regexMatch "data-lancemaster-[1-9]" (toJson $claims)) }}
      {{- fail (printf "master.replicas=1 leaves a cluster of 3 or 5 without a leader. For a cluster of one, also set master.config.cluster.members.lancemaster-0=lancemaster-0.lancemaster:9010; %s" $help) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with .Values.master.certificateSecrets }}
  {{- if ne (len .) $replicas }}
    {{- fail (printf "master.certificateSecrets names %d Secrets: give one for each of the %d masters" (len .) $replicas) }}
  {{- end }}
{{- end }}
{{- end }}
