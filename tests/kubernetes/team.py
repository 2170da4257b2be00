"""One team's namespace and workers, with the template's chart, and clients that write through the ready pods and remember each acknowledged write."""
import collections, itertools, json, os, random, subprocess, time
import kube
from kube import GATEWAY, HANG_SECONDS, WORK, request, spawn, until

STORE, STORE_SECRET = f"http://{GATEWAY}:21660", os.urandom(16).hex()
WRITE_TIMEOUT_SECONDS = 45
CHART, EARLIER_CHART = "new/Shop/chart", "earlier"


def require(condition, problem):
    if not condition:
        raise AssertionError(problem)
    return condition


def start_store():
    """Starts SeaweedFS as the S3 server of the backups."""
    credentials = [{"accessKey": "shop", "secretKey": STORE_SECRET}]
    (WORK / "s3.json").write_text(json.dumps({"identities": [{"name": "shop", "credentials": credentials, "actions": ["Admin", "Read", "Write", "List"]}]}))
    (WORK / "store").mkdir()
    kube.daemon("weed", f"-logtostderr server -dir=store -ip={GATEWAY} -ip.bind={GATEWAY} -master.telemetry=false -master.peers=none -master.port=21662"
                " -volume.port=21663 -filer.port=21664 -master.volumeSizeLimitMB=256 -volume.max=32 -filer.localSocket=filer.sock"
                " -s3 -s3.port=21660 -s3.port.iceberg=0 -s3.localSocket=s3.sock -s3.config=s3.json")


def create_bucket():
    put = f"curl -fsS -X PUT --retry {HANG_SECONDS} --retry-delay 1 --retry-all-errors"
    kube.sh(f"{put} --aws-sigv4 aws:amz:us-east-1:s3 --user shop:{STORE_SECRET} -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' {STORE}/backups")
    kube.sh(f"{put} 'http://{GATEWAY}:21662/vol/grow?collection=backups&count=7'")  # otherwise the first upload would wait for the volumes


class Team:
    def __init__(self, name):
        self.name, self.key, self.chart, self.cluster_id = name, os.urandom(32).hex(), CHART, None
        self.acknowledged, self.failures, self.times = {}, collections.Counter(), []
        self.values = dict(image="shop:1", backup=f"s3://backups/{name}?region=us-east-1&endpoint={STORE}", metrics=dict(podMonitor=True, alerts=True))

    def add_worker(self, name, zone, cores=8):
        kube.add_node(f"{self.name}-{name}", zone, {"team": self.name}, cores)

    def create_namespace(self):
        """Creates a namespace that enforces the restricted Pod Security Standard, and the chart's Secret."""
        require(kube.api("POST", "/api/v1/namespaces", {"metadata": {
            "name": self.name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"},
            "annotations": {"scheduler.alpha.kubernetes.io/node-selector": f"team={self.name}"}}}), "the namespace was not created")
        self.run(f"kubectl create secret generic shop --from-literal=key={self.key}"
                 f" --from-literal=AWS_ACCESS_KEY_ID=shop --from-literal=AWS_SECRET_ACCESS_KEY={STORE_SECRET}")

    def run(self, command, succeeds=True):
        """Runs kubectl or helm in the team's namespace, and returns the output."""
        result = subprocess.run(f"{command} -n {self.name}", shell=True, cwd=WORK, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        require((result.returncode == 0) == succeeds, f"{command} exited with {result.returncode}: {result.stdout}")
        return result.stdout

    def get(self, name):
        return json.loads(self.run(f"kubectl get {name} -o json"))

    def deploy(self, options=f"--wait --timeout {HANG_SECONDS}s", succeeds=True, **values):
        """Changes the team's values file, and runs the manual's command."""
        self.values |= values
        (WORK / f"{self.name}.yaml").write_text(json.dumps(self.values))
        return self.run(f"helm upgrade --install shop {self.chart} -f {self.name}.yaml {options}", succeeds)

    def pods(self, label=("app", "shop")):
        def is_selected(pod):
            return pod.namespace == self.name and not pod.gone and label in pod.metadata["labels"].items()
        return sorted(filter(is_selected, list(kube.pods.values())), key=lambda pod: pod.name)

    def pod(self, ordinal):
        return next((pod for pod in self.pods() if pod.name == f"shop-{ordinal}"), None)

    def images(self):
        return [pod.container["image"] for pod in self.pods()]

    def settle(self):
        """Waits until exactly the wanted pods exist, with the wanted image, and receive requests."""
        wanted = [self.values["image"]] * self.values.get("replicas", 3)
        def is_settled():
            addresses = {address for address, _ in kube.endpoints(self.name, "shop")}
            return [pod.ready and not pod.deleted.is_set() and pod.address in addresses and pod.container["image"] for pod in self.pods()] == wanted
        require(until(is_settled), "the pods did not become ready")

    def drain(self, worker):
        self.run(f"kubectl drain {worker} --delete-emptydir-data --timeout {HANG_SECONDS}s")

    def describe(self):
        return "\n".join(f"{pod.name} {pod.container['image']} on {pod.node}, /ready: {request(pod.address, '/ready', timeout=10)}\n"
                         + "\n".join(pod.log.read_text().splitlines()[-15:] if pod.log.exists() else []) for pod in self.pods())

    def start_writing(self):
        self.is_writing, self.times, self.failures = True, [time.monotonic()], collections.Counter()
        self.clients = spawn(self.send_writes)

    def stop_writing(self):
        self.is_writing = False
        self.clients.join()

    def send_writes(self):
        """Starts five writes per second, even while earlier writes wait, as independent customers do."""
        writes = []
        while self.is_writing:
            writes.append(spawn(self.write, os.urandom(6).hex(), len(writes)))
            time.sleep(0.2)
        for write in writes:
            write.join()

    def write(self, key, value):
        """Sends a write once, to a pod of the clients' Service."""
        ready = kube.endpoints(self.name, "shop")
        address, port = random.choice(ready) if ready else (None, None)
        status, text = request(address, f"/stock/{key}?count={value}", "PUT", WRITE_TIMEOUT_SECONDS, port) if ready else (0, "no ready pod")
        if status == 204:
            self.acknowledged[key] = value
            self.times.append(time.monotonic())
        else:
            self.failures[f"{status} {text[:300]}"] += 1

    def await_writes(self):
        count = len(self.acknowledged) + 6
        require(until(lambda: len(self.acknowledged) >= count), f"the writes have stopped: {dict(self.failures)}")

    def check_writes(self, may_fail):
        """Ends a period of writing. Checks that every pod returns every write that was ever acknowledged, and describes the period."""
        self.await_writes()
        self.stop_writing()
        for pod in self.pods():
            status, text = request(pod.address, "/stock")
            require(status == 200, f"{pod.name} answered the read with {status} {text}")
            lost = self.acknowledged.items() - json.loads(text).items()
            require(not lost, f"{pod.name} lacks {len(lost)} of {len(self.acknowledged)} acknowledged writes")
        require(may_fail or not self.failures, f"writes have failed: {dict(self.failures)}")
        pause = max(later - earlier for earlier, later in itertools.pairwise(sorted(self.times)))
        return f"{len(self.times) - 1} writes, {self.failures.total()} failed, longest pause {pause:.1f} s, all {len(self.acknowledged)} read back"
