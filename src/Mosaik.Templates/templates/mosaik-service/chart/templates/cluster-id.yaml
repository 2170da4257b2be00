{{- if not (include "configuredClusterId" .) }}
# The replicas record the cluster's id in the ConfigMap {{ .Release.Name }}-cluster-id, so that they never start empty after losing their volumes.
# The ConfigMap is not part of the chart. No render, upgrade, rollback or uninstallation changes it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ .Release.Name }}-cluster-id }
rules: [ { apiGroups: [ "" ], resources: [ configmaps ], resourceNames: [ {{ .Release.Name }}-cluster-id ], verbs: [ create, patch ] } ]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ .Release.Name }}-cluster-id }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-cluster-id }
subjects: [ { kind: ServiceAccount, name: {{ .Values.serviceAccountName | default "default" | quote }} } ]
{{- end }}
