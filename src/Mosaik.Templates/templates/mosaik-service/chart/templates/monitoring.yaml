{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ quote .Release.Name }}, labels: {{ toJson .Values.metrics.labels }} }
spec:
  selector: { matchLabels: { app: {{ quote .Release.Name }} } }
  podMetricsEndpoints: [ { port: metrics } ]
{{- end }}
{{- if .Values.metrics.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ quote .Release.Name }}, labels: {{ toJson .Values.metrics.labels }} }
spec:
  {{- .Files.Get "alerts.yaml" | nindent 2 }}
{{- end }}
