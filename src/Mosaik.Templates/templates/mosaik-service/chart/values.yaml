# The chart reads a Secret that has the name of the release. Create it once, and keep your own values in a file:
#   kubectl create secret generic RELEASE --from-literal=key=$(openssl rand -hex 32)
#   helm upgrade --install RELEASE ./chart -f production.yaml --wait
# "key" is the network key, and "previousKey" is the old key during a rotation. Other entries become environment variables,
# such as AWS_ACCESS_KEY_ID or Mosaik__BackupKey.

# Use a new tag for each release.
image: "mosaik-service-1:1"
imagePullSecrets: []

# The network name. Give each environment its own, and never change it afterwards.
network: "PROJECT_NAME"
# The replicas record their cluster's id in the ConfigMap RELEASE-cluster-id, so that they never start empty after losing their volumes.
# An id in this value, as "mosaik status" shows it, replaces that ConfigMap. The pods then need no access to the Kubernetes API.
clusterId: ""

# The number of pods, and how many of them vote. The other pods are standbys.
replicas: 3
voters: 3
# How long a stopping pod stays while the quorum needs its vote. With 0, the pod does not wait.
quorumHoldSeconds: 600

# The destination of the continuous backup, such as s3://BUCKET/PATH?region=REGION or azure://ACCOUNT/CONTAINER/PATH.
backup: ""
# The backup that a cluster without data restores, usually the value of "backup". Append @TIME to restore an earlier state.
restoreFrom: ""
# The lost cluster whose backup the restore takes over, as "mosaik backup list" names it.
restoreReplaces: ""
# A service account whose cloud identity may use the backup. The chart lets this account, or else "default", record the cluster id.
serviceAccountName: ""

# These four values apply to the replicas and to the CLI's pod.
podLabels: {} # such as { azure.workload.identity/use: "true" }
podAnnotations: {}
nodeSelector: {}
tolerations: [] # the chart adds a toleration for the taint that the cluster autoscaler puts on idle workers

# The address on which Mosaik and its metrics listen: "0.0.0.0", or "::" if the pods have IPv6 addresses instead.
listenAddress: "0.0.0.0"

# Each pod serves Prometheus metrics on port 9464. These objects need the Prometheus Operator.
metrics:
  podMonitor: false
  alerts: false
  labels: {} # the labels that your Prometheus selects, such as { release: kube-prometheus-stack }

# The address ranges of the ingress controller, such as [ 10.244.0.0/16 ]. Only they may name the client in X-Forwarded-For.
trustedProxies: []

# Scale the memory and the volume together: the volume needs four times the memory. Kubernetes rejects changes of "storage" after the installation.
resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 512Mi }
storage: { size: 2Gi, className: "" }
# The memory of the separate pod for CLI commands that download a database.
cliMemory: 2Gi

# Other environment variables, such as { Mosaik__BackupInterval: 10s }.
env: {}
