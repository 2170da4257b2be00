# Clients reach only the replicas that are ready.
apiVersion: v1
kind: Service
metadata: { name: {{ quote .Release.Name }} }
spec:
  selector: { app: {{ quote .Release.Name }} }
  ports: [ { name: http, port: 80, targetPort: http } ]
---
# The name of this headless Service has the address of every pod, because replicas must find each other before they are ready.
apiVersion: v1
kind: Service
metadata: { name: {{ .Release.Name }}-nodes }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ quote .Release.Name }} }
  ports: [ { name: mosaik, port: 7001, protocol: UDP } ]
