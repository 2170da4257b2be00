"""A real Kubernetes control plane, with stand-ins for the kubelet, the cluster DNS and a zonal disk provisioner.

A pod is a process in its own network, PID and mount namespaces, with a new address for each incarnation. It gets its variables, volumes, user,
token, probes, preStop hook, grace periods and restarts. A memory limit becomes the .NET heap limit. Only the first container runs.
Use this module only in private network, mount and PID namespaces (see eng/scenarios/kubernetes). Everything ends with them.
"""
import base64, contextlib, http.client, itertools, json, os, re, signal, socket, ssl, struct, subprocess, threading, time, traceback
from pathlib import Path

WORK, GATEWAY = Path(os.environ["WORK"]), "10.77.0.1"
HANG_SECONDS = int(os.environ.get("MOSAIK_HANG_SECONDS", 400))
PROBE_SLOWDOWN = 10  # all pods share the cores of one busy machine
DNS_CACHE_SECONDS = 5
ACCOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
images = {}  # by name, in the format of image.py. Any other image cannot be pulled.
pods, live_nodes, slices = {}, set(), []
_token, _local, _numbers = os.urandom(16).hex(), threading.local(), itertools.count(2)


def sh(command):
    subprocess.run(command, shell=True, check=True, cwd=WORK, capture_output=True)


def spawn(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def until(condition):
    """Returns the condition's first true result, or its last result after a hang."""
    deadline = time.monotonic() + HANG_SECONDS
    while not (result := condition()) and time.monotonic() < deadline:
        time.sleep(0.3)
    return result


def repeat(step, seconds):
    while True:
        try:
            step()
        except Exception:
            traceback.print_exc()
        time.sleep(seconds)


def now(fraction=""):
    return time.strftime(f"%Y-%m-%dT%H:%M:%S{fraction}Z", time.gmtime())


def api(method, path, body=None):
    """Returns the API server's response, or None after an error."""
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    for _ in range(2):  # the server closes idle connections
        try:
            if not getattr(_local, "connection", None):
                trust = ssl.create_default_context(cafile=WORK / "api.crt")
                _local.connection = http.client.HTTPSConnection("127.0.0.1", 21443, context=trust, timeout=30)
            _local.connection.request(method, path, body and json.dumps(body), {"Authorization": f"Bearer {_token}", "Content-Type": kind})
            response = _local.connection.getresponse()
            text = response.read()
            return json.loads(text) if response.status < 300 else None
        except (OSError, http.client.HTTPException):
            _local.connection = None


def request(address, path, method="GET", timeout=HANG_SECONDS, port=8080, headers=None, source=GATEWAY):
    """Returns the HTTP status and text. Status 0 means no response."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, port, timeout, (source, 0))) as connection:
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, type(error).__name__


def endpoints(namespace, service):
    """Returns the addresses that the real EndpointSlice controller has published as ready, with their ports."""
    return [(endpoint["addresses"][0], part["ports"][0]["port"]) for part in list(slices)
            if (part["metadata"]["namespace"], part["metadata"]["labels"]["kubernetes.io/service-name"]) == (namespace, service)
            for endpoint in part["endpoints"] or [] if endpoint["conditions"]["ready"]]


def serve_dns():
    server, cache = socket.socket(type=socket.SOCK_DGRAM), {}
    server.bind((GATEWAY, 53))
    while True:
        query, client = server.recvfrom(512)
        labels, at = (), 12
        while query[at]:
            labels, at = (*labels, query[at + 1:at + 1 + query[at]].decode()), at + 1 + query[at]
        if cache.get(labels, (0,))[0] < time.monotonic():
            is_service = labels[2:] == ("svc", "cluster", "local")
            cache[labels] = time.monotonic() + DNS_CACHE_SECONDS, endpoints(labels[1], labels[0]) if is_service else []
        known = cache[labels][1]
        records = [struct.pack(">HHHIH", 0xC00C, 1, 1, DNS_CACHE_SECONDS, 4) + socket.inet_aton(a) for a, _ in known if query[at + 2] == 1]
        header = query[:2] + struct.pack(">5H", 0x8580 if known else 0x8583, 1, len(records), 0, 0)
        with contextlib.suppress(OSError):
            server.sendto(header + query[12:at + 5] + b"".join(records), client)


def to_bytes(quantity):
    number, unit = re.fullmatch(r"(\d+)(\w*)", quantity).groups()
    return int(number) * {"": 1, "M": 10**6, "G": 10**9, "Mi": 2**20, "Gi": 2**30}[unit]


def find_child(pid):
    return int(subprocess.getoutput(f"ps -o pid= --ppid {pid}"))


class Pod:
    def __init__(self, manifest):
        self.metadata, self.spec, self.container = manifest["metadata"], manifest["spec"], manifest["spec"]["containers"][0]
        self.name, self.namespace, self.node = self.metadata["name"], self.metadata["namespace"], self.spec["nodeName"]
        self.security = self.spec.get("securityContext", {}) | self.container.get("securityContext", {})
        self.api, number = f"/api/v1/namespaces/{self.namespace}", next(_numbers)
        self.link, self.address = f"pod{number}", f"10.77.{number // 250}.{number % 250 + 2}"
        self.log = WORK / f"logs/{self.namespace}.{self.name}.{number}.log"
        self.deleted, self.process, self.ready, self.gone, self.restarts, self.stop_seconds = threading.Event(), None, False, False, 0, None
        self.exit_code, self.frozen_process, self.account, self.is_listed_ready = None, None, WORK / f"{self.link}-account", False

    def run(self):
        link = self.link
        sh(f"ip netns add {link} && ip link add {link} master lan up type veth peer name eth0 netns {link} && ip -n {link} link set lo up"
           f" && ip -n {link} address add {self.address}/16 dev eth0 && ip -n {link} link set eth0 up && mkdir {link}")
        (WORK / link / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.name}\n")
        (WORK / link / "resolv.conf").write_text(
            f"nameserver {GATEWAY}\nsearch {self.namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n")
        if self.spec.get("automountServiceAccountToken", True):
            self.project_token()
        while not self.deleted.is_set() and self.node in live_nodes:
            if self.container["image"] not in images:
                self.report("Pending", {"waiting": {"reason": "ImagePullBackOff"}})
                self.deleted.wait(5)
                continue
            self.run_container()
            self.exit_code = self.process.returncode
            if not self.deleted.is_set():
                self.report("Running", {"waiting": {"reason": "CrashLoopBackOff"}})
                self.deleted.wait(self.restarts and min(300, 5 * 2**self.restarts))
                self.restarts += 1
        sh(f"ip link delete {link}; ip netns delete {link}")
        self.gone, self.ready = True, False
        if self.node in live_nodes:
            api("DELETE", f"{self.api}/pods/{self.name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}})

    def project_token(self):
        """Requests a token of the pod's service account, as the kubelet does. The API server authorizes it with RBAC."""
        path = f"{self.api}/serviceaccounts/{self.spec['serviceAccountName']}/token"
        response = until(lambda: self.deleted.is_set() or api("POST", path, {"spec": {"expirationSeconds": 36000}}))
        if not self.deleted.is_set():
            self.account.mkdir(mode=0o755)
            for name, text in {"token": response["status"]["token"], "namespace": self.namespace, "ca.crt": (WORK / "api.crt").read_text()}.items():
                (self.account / name).write_text(text)

    def run_container(self):
        command = self.container.get("command", images[self.container["image"]]["command"]) + self.container.get("args", [])
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.sandbox(command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        running, started = {"running": {"startedAt": now()}}, "startupProbe" not in self.container
        probes = {kind: self.container[kind] for kind in ("startupProbe", "readinessProbe", "livenessProbe") if kind in self.container}
        due = {kind: time.monotonic() + probe.get("initialDelaySeconds", 0) for kind, probe in probes.items()}
        failures, ready = dict.fromkeys(probes, 0), "readinessProbe" not in probes
        self.report("Running", running)
        while self.process.poll() is None and not self.deleted.wait(0.2):
            for kind, probe in probes.items():
                if started == (kind == "startupProbe") or time.monotonic() < due[kind]:
                    continue
                due[kind] = time.monotonic() + probe["periodSeconds"]
                passed = self.perform(probe, probe["timeoutSeconds"] * (1 if self.process is self.frozen_process else PROBE_SLOWDOWN))
                failures[kind] = 0 if passed else failures[kind] + 1
                started, failed = started or passed, failures[kind] >= probe["failureThreshold"]
                if kind == "readinessProbe":
                    ready = passed or (ready and not failed)
                elif failed:
                    return self.stop(probe)
            # The node controller marks the pods of a worker with late heartbeats as unready, and the kubelet corrects that.
            if self.ready != (started and ready) or self.ready != self.is_listed_ready:
                self.report("Running", running, started and ready)
        self.stop()

    def stop(self, failed_probe=None):
        if self.process.poll() is not None:
            return
        began, grace = time.monotonic(), (self.spec | (failed_probe or {}))["terminationGracePeriodSeconds"]
        if hook := self.container.get("lifecycle", {}).get("preStop"):
            self.perform(hook, grace)
            if self.deleted.is_set():  # on a busy machine, the controllers can need more time than the hook allows them
                until(lambda: all(e["conditions"]["terminating"] for part in list(slices) for e in part["endpoints"] or [] if self.address in e["addresses"]))
        self.signal(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(max(2, began + grace - time.monotonic()))
        self.signal(signal.SIGKILL)
        self.process.wait()
        self.stop_seconds = time.monotonic() - began

    def signal(self, number):
        if self.process and self.process.poll() is None:
            with contextlib.suppress(OSError, ValueError):
                first = find_child(self.process.pid)  # PID 1 of the pod, whose death kills all its processes
                os.kill(find_child(first) if self.spec.get("shareProcessNamespace") and number != signal.SIGKILL else first, number)

    def freeze(self):
        """Makes the process hang, so that it answers neither probes nor SIGTERM."""
        self.signal(signal.SIGSTOP)
        self.frozen_process = self.process

    def perform(self, action, timeout):
        """Runs a probe or a hook."""
        if "sleep" in action:
            return time.sleep(action["sleep"]["seconds"])
        if "exec" in action:
            return self.exec(action["exec"]["command"], timeout)[0] == 0
        port = action["httpGet"]["port"]
        port = next((p["containerPort"] for p in self.container.get("ports", []) if p.get("name") == port), port)
        return 200 <= request(self.address, action["httpGet"]["path"], timeout=timeout, port=port)[0] < 400

    def exec(self, command, timeout=HANG_SECONDS):
        """Stands in for kubectl exec, and returns the exit code and the output."""
        result = subprocess.run(self.sandbox(["timeout", str(timeout), *command]), input="", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return result.returncode, result.stdout.strip()

    def sandbox(self, command):
        image = images[self.container["image"]]
        user = self.security.get("runAsUser", image["user"])
        shared = ["/usr", "/bin", "/lib", "/lib64", "/sys", os.environ["DOTNET_ROOT"]]
        words = f"nsenter --net=/run/netns/{self.link} bwrap --new-session --unshare-pid --unshare-uts --hostname {self.name} --proc /proc --dev /dev"
        words += " --as-pid-1" * (not self.spec.get("shareProcessNamespace"))  # otherwise, bubblewrap stands in for the pause container
        words += "".join(f" --ro-bind-try {path} {path}" for path in shared)
        words += f" --perms 1777 --dir /tmp --ro-bind {WORK / self.link} /etc --chdir {self.container.get('workingDir', image['directory'])}"
        words += "".join(f" --ro-bind {image['root']}{path} {path}" for path in image["copied"])
        for mount in self.container.get("volumeMounts", []):
            words += f" --dir {mount['mountPath']} --bind {self.volume(mount['name'])} {mount['mountPath']}"
        words += f" --dir {ACCOUNT_PATH} --ro-bind-try {self.account} {ACCOUNT_PATH}"
        words += " --remount-ro /" * self.security.get("readOnlyRootFilesystem", False)
        words += f" setpriv --reuid {user} --regid {user} --groups {self.security.get('fsGroup', user)} env -i"
        return words.split() + [f"{name}={value}" for name, value in self.variables().items()] + command

    def volume(self, name):
        volume = next(v for v in self.spec["volumes"] if v["name"] == name)
        if claim := volume.get("persistentVolumeClaim"):
            path = WORK / "volumes" / api("GET", f"{self.api}/persistentvolumeclaims/{claim['claimName']}")["spec"]["volumeName"]
        else:  # any other kind is an empty directory
            path = WORK / "volumes" / f"{self.link}-{name}"
        sh(f"mkdir -p -m {755 if claim else 777} {path}")
        group = self.security.get("fsGroup")
        if claim and group and (path.stat().st_gid != group or self.security.get("fsGroupChangePolicy") != "OnRootMismatch"):
            sh(f"chgrp -R {group} {path}; chmod -R g+rwX {path}; chmod g+s {path}")
        return path

    def variables(self):
        def read(kind, reference):
            data = (api("GET", f"{self.api}/{kind}/{reference['name']}") or {}).get("data", {})
            return {key: base64.b64decode(value).decode() if kind == "secrets" else value for key, value in data.items()}

        result = dict(DOTNET_ROOT=os.environ["DOTNET_ROOT"], HOME="/", HOSTNAME=self.name, KUBERNETES_SERVICE_HOST=GATEWAY, KUBERNETES_SERVICE_PORT=21443)
        result |= images[self.container["image"]]["variables"]
        if limit := self.container["resources"].get("limits", {}).get("memory"):
            result["DOTNET_GCHeapHardLimit"] = hex(to_bytes(limit) * 3 // 4)
        fields = {"metadata.name": self.name, "metadata.namespace": self.namespace, "spec.nodeName": self.node, "status.podIP": self.address}
        fields |= {f"metadata.labels['{key}']": value for key, value in self.metadata.get("labels", {}).items()}
        for source in self.container.get("envFrom", []):
            result |= read("secrets", source["secretRef"]) if "secretRef" in source else read("configmaps", source["configMapRef"])
        for variable in self.container.get("env", []):
            match variable.get("valueFrom"):
                case {"fieldRef": reference}: value = fields.get(reference["fieldPath"], "")
                case {"secretKeyRef": reference}: value = read("secrets", reference).get(reference["key"])
                case {"configMapKeyRef": reference}: value = read("configmaps", reference).get(reference["key"])
                case _: value = re.sub(r"\$\((\w+)\)", lambda m: str(result.get(m[1], m[0])), variable.get("value", ""))
            if value is not None:
                result[variable["name"]] = value
        return result

    def report(self, phase, state, ready=False):
        if self.node in live_nodes:
            container = dict(name=self.container["name"], image=self.container["image"], imageID="", ready=ready, restartCount=self.restarts, state=state)
            conditions = [dict(type=kind, status=str(ready), lastTransitionTime=now()) for kind in ("Ready", "ContainersReady")]
            status = dict(phase=phase, podIP=self.address, conditions=conditions, containerStatuses=[container])
            api("PATCH", f"{self.api}/pods/{self.name}/status", {"metadata": {"uid": self.metadata["uid"]}, "status": status})
        self.ready = self.is_listed_ready = ready


def add_node(name, zone, labels, cores=8):
    room = {"cpu": str(cores), "memory": f"{2 * cores}Gi", "pods": "50"}
    labels = labels | {"kubernetes.io/hostname": name} | ({"topology.kubernetes.io/zone": zone} if zone else {})
    ready = dict(type="Ready", status="True", lastHeartbeatTime=now(), lastTransitionTime=now())
    api("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": dict(capacity=room, allocatable=room, conditions=[ready])})
    live_nodes.add(name)


def power_off(node):
    live_nodes.remove(node)
    for pod in list(pods.values()):
        if pod.node == node and not pod.gone:
            sh(f"ip link set {pod.link} down")
            pod.signal(signal.SIGKILL)


def send_heartbeats():
    for node in list(live_nodes):
        api("PATCH", f"/api/v1/nodes/{node}/status", {"status": {"conditions": [dict(type="Ready", status="True", lastHeartbeatTime=now())]}})


def provision_volumes():
    for claim in api("GET", "/api/v1/persistentvolumeclaims?resourceVersion=0")["items"]:
        metadata = claim["metadata"]
        if "volumeName" not in claim["spec"] and (node := metadata.get("annotations", {}).get("volume.kubernetes.io/selected-node")):
            labels = api("GET", f"/api/v1/nodes/{node}")["metadata"]["labels"]
            key = next(key for key in ("topology.kubernetes.io/zone", "kubernetes.io/hostname") if key in labels)  # without zones, a disk is local
            zone = {"key": key, "operator": "In", "values": [labels[key]]}
            api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"pv-{metadata['uid']}"}, "spec": dict(
                capacity=claim["spec"]["resources"]["requests"], accessModes=claim["spec"]["accessModes"], storageClassName="zonal",
                claimRef={field: metadata[field] for field in ("namespace", "name", "uid")}, local={"path": "/unused"},
                nodeAffinity={"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}})})


def sync_pods():
    slices[:] = api("GET", "/apis/discovery.k8s.io/v1/endpointslices?resourceVersion=0")["items"]
    bound = {p["metadata"]["uid"]: p for p in api("GET", "/api/v1/pods?resourceVersion=0")["items"] if p["spec"].get("nodeName") in live_nodes}
    for uid in bound.keys() - pods.keys():
        pods[uid] = Pod(bound[uid])
        spawn(pods[uid].run)
    for uid, pod in pods.items():
        if uid not in bound or "deletionTimestamp" in bound[uid]["metadata"]:
            pod.deleted.set()
        else:
            pod.is_listed_ready = any((c["type"], c["status"]) == ("Ready", "True") for c in bound[uid]["status"].get("conditions", []))


def create_network():
    assert os.getpid() == 1, "this must run in its own namespaces"
    sh("mount -t tmpfs none /run && ip link set lo up && ip link add lan address 02:00:00:00:00:01 up type bridge"
       f" && ip address add {GATEWAY}/16 dev lan && mkdir logs volumes")


def daemon(program, options):
    sh(f"{program} {options} >logs/{program}.txt 2>&1 &")


def start():
    sh(f"echo {_token},admin,admin,system:masters >tokens"
       f" && openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api -addext subjectAltName=IP:127.0.0.1,IP:{GATEWAY}")
    os.environ["KUBECONFIG"] = str(WORK / "config")
    (WORK / "config").write_text(json.dumps({
        "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:21443", "certificate-authority": str(WORK / "api.crt")}}],
        "users": [{"name": "test", "user": {"token": _token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}], "current-context": "test"}))
    etcd, client = "http://127.0.0.1:21379", "--kubeconfig config --leader-elect=false --secure-port 0"
    daemon("etcd", f"--unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} --listen-peer-urls http://127.0.0.1:21380")
    daemon("kube-apiserver", f"--etcd-servers {etcd} --bind-address 0.0.0.0 --advertise-address {GATEWAY} --secure-port 21443 --token-auth-file tokens"
           " --tls-cert-file api.crt --tls-private-key-file api.key --service-account-key-file api.key --service-account-signing-key-file api.key"
           " --service-account-issuer test --service-cluster-ip-range 10.78.0.0/24 --enable-admission-plugins PodNodeSelector"
           " --disable-admission-plugins ServiceAccount --authorization-mode RBAC")
    assert until(lambda: api("GET", "/api/v1/namespaces/default/services/kubernetes")), "the API server did not start"
    daemon("kube-controller-manager", f"{client} --flex-volume-plugin-dir {WORK}/plugins --node-monitor-grace-period 30s")
    daemon("kube-scheduler", client)
    api("POST", "/apis/storage.k8s.io/v1/storageclasses", dict(provisioner="example.org/zonal", volumeBindingMode="WaitForFirstConsumer", metadata={
        "name": "zonal", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}))
    spawn(serve_dns)
    for step, seconds in (sync_pods, 0.7), (provision_volumes, 1), (send_heartbeats, 5):
        spawn(repeat, step, seconds)
