{{- if and (gt (int .Values.replicas) 0) (lt (int .Values.replicas) (int .Values.voters)) }}
{{- fail "replicas must be 0, or at least the number of voters" }}
{{- end }}
{{- $address := eq (.Values.listenAddress | default "") "::" | ternary "[::]" "0.0.0.0" }}
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ quote .Release.Name }} }
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel # start all replicas at once, so that they can form a quorum
  selector: { matchLabels: { app: {{ quote .Release.Name }} } }
  template:
    metadata:
      labels: {{ merge (dict "app" .Release.Name) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ mergeOverwrite (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9464") (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "pod" . | nindent 6 }}
      automountServiceAccountToken: {{ not (include "configuredClusterId" .) }} # to record the cluster id
      terminationGracePeriodSeconds: {{ add .Values.quorumHoldSeconds 45 }} # also the preStop sleep, 30 s for the host, and a margin
      # Both rules are preferences, because a pod cannot move to an empty worker that its volume does not reach.
      # The rule for workers is no spread constraint, because the scheduler ignores all preferred constraints on workers without a zone label.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: {{ quote .Release.Name }} } }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ quote .Release.Name }} } }
      containers:
        - name: service
          {{- include "container" . | nindent 10 }}
            - { name: Mosaik__Listen, value: "{{ $address }}:7001" }
            - { name: Mosaik__Replicas, value: "{{ int .Values.voters }}" }
            - { name: Mosaik__DataDirectory, value: /data/mosaik }
            # The value is empty for 0, which also overrides a hold in appsettings.json.
            - { name: Mosaik__QuorumHoldTime, value: "{{ with int .Values.quorumHoldSeconds }}{{ . }}s{{ end }}" }
            {{- if not (include "configuredClusterId" .) }}
            - { name: MOSAIK_CLUSTER_RECORD, value: configmap/{{ .Release.Name }}-cluster-id }
            {{- end }}
            - { name: Mosaik__PrometheusEndpoint, value: "{{ $address }}:9464" }
            - { name: Mosaik__Host, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: Mosaik__Zone, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            {{- with .Values.restoreFrom }}
            - { name: Mosaik__RestoreFrom, value: {{ quote . }} }
            {{- end }}
            {{- with .Values.restoreReplaces }}
            - { name: Mosaik__RestoreReplaces, value: {{ quote . }} }
            {{- end }}
            {{- with .Values.trustedProxies }}
            - { name: TrustedProxies, value: {{ join "," . | quote }} }
            {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: metrics, containerPort: 9464 }
            - { name: mosaik, containerPort: 7001, protocol: UDP }
          resources: {{ toJson .Values.resources }}
          volumeMounts: [ { name: data, mountPath: /data }, { name: tmp, mountPath: /tmp } ]
          # Kubernetes sends SIGTERM while it is still removing the pod from the Service. The sleep keeps the server accepting requests until then.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          # The web server opens its port only after all hosted services have started, which the liveness probe would not wait for.
          # Without their own grace period, the probes would kill a hung process only after the pod's, which includes the quorum hold.
          startupProbe: { httpGet: { path: /live, port: http }, periodSeconds: 2, failureThreshold: 150, terminationGracePeriodSeconds: 45 }
          livenessProbe: { httpGet: { path: /live, port: http }, timeoutSeconds: 5, failureThreshold: 6, terminationGracePeriodSeconds: 45 }
          readinessProbe: { httpGet: { path: /ready, port: http }, timeoutSeconds: 2, periodSeconds: 2, failureThreshold: 10 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ ReadWriteOncePod ]
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: {{ quote .Release.Name }} }
spec: { maxUnavailable: 1, selector: { matchLabels: { app: {{ quote .Release.Name }} } } }
