{{/* "helm upgrade --reuse-values" omits the values that the installed chart did not have, so each newer value needs a default in the templates. */}}

{{/* The cluster id in the values. Without one, the replicas record the id themselves. */}}
{{- define "configuredClusterId" -}}
{{ .Values.clusterId | default (get (.Values.env | default dict) "Mosaik__ClusterId") | default "" }}
{{- end }}

{{/* The pod fields that the replicas and the CLI share. They meet the "restricted" Pod Security Standard. */}}
{{- define "pod" -}}
securityContext: { runAsNonRoot: true, runAsUser: 1654, fsGroup: 1654, fsGroupChangePolicy: OnRootMismatch, seccompProfile: { type: RuntimeDefault } }
serviceAccountName: {{ .Values.serviceAccountName | default "default" | quote }}
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
# The scheduler ranks the taint that the cluster autoscaler puts on idle workers above the rule that separates the replicas.
tolerations: {{ append (.Values.tolerations | default list) (dict "key" "DeletionCandidateOfClusterAutoscaler" "operator" "Exists" "effect" "PreferNoSchedule") | toJson }}
shareProcessNamespace: true # Linux ignores the abort signal of PID 1, so a crashed .NET process could keep running
volumes: [ { name: tmp, emptyDir: {} } ]
{{- end }}

{{/* The container fields that the replicas and the CLI share. They end with "env", so that the caller can append variables. */}}
{{- define "container" -}}
image: {{ quote .Values.image }}
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ ALL ] } }
envFrom: [ { secretRef: { name: {{ quote .Release.Name }} } } ]
env:
  - { name: Mosaik__Network, value: {{ quote .Values.network }} }
  - { name: Mosaik__Key, valueFrom: { secretKeyRef: { name: {{ quote .Release.Name }}, key: key } } }
  - { name: Mosaik__PreviousKey, valueFrom: { secretKeyRef: { name: {{ quote .Release.Name }}, key: previousKey, optional: true } } }
  - { name: Mosaik__Peers, value: "dns:{{ .Release.Name }}-nodes:7001" }
  {{- if not (include "configuredClusterId" .) }}
  - { name: Mosaik__ClusterId, valueFrom: { configMapKeyRef: { name: {{ .Release.Name }}-cluster-id, key: clusterId, optional: true } } }
  {{- end }}
  {{- range $name, $value := merge (dict "Mosaik__ClusterId" .Values.clusterId "Mosaik__Backup" .Values.backup) .Values.env }}
  {{- /* toJson keeps a large number from becoming 1e+06. */}}
  {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
  {{- if not (has $text (list "" "null")) }}
  - { name: {{ quote $name }}, value: {{ quote $text }} }
  {{- end }}
  {{- end }}
{{- end }}
