# A separate pod for CLI commands that download a database, which would need a replica's memory. The schedule never runs.
#   kubectl create job {{ .Release.Name }}-cli --from=cronjob/{{ .Release.Name }}-cli
apiVersion: batch/v1
kind: CronJob
metadata: { name: {{ .Release.Name }}-cli }
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 0
      template:
        metadata:
          labels: {{ .Values.podLabels | default dict | toJson }}
          annotations: {{ .Values.podAnnotations | default dict | toJson }}
        spec:
          {{- include "pod" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          containers:
            - name: cli
              {{- include "container" . | nindent 14 }}
              command: [ sleep, 8h ]
              workingDir: /tmp
              resources: { requests: { cpu: 250m }, limits: { memory: {{ quote .Values.cliMemory }} } }
              volumeMounts: [ { name: tmp, mountPath: /tmp } ]
