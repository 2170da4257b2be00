"""operations.py [OPERATION]...: installs the template's chart, and operates it under checked writes. See eng/scenarios/kubernetes.

Most of an operation's time is spent waiting, so three teams work at once, each in its own namespace. Named operations run in one namespace,
after "install" unless the first one is "install_earlier_chart".
"""
import collections, json, os, re, subprocess, sys, time, traceback
import kube
from kube import GATEWAY, HANG_SECONDS, WORK, request, until
from team import CHART, EARLIER_CHART, Team, create_bucket, require, start_store

OUTSIDER = "10.77.255.1"  # a client that does not come through the ingress
HOST_SHUTDOWN_SECONDS = 30
results = []


def install(team):
    """The manual's commands give a monitored cluster with a backup, whose replicas record its cluster id."""
    for zone in "abc":
        team.add_worker(zone, zone)
    team.create_namespace()
    team.deploy()
    team.settle()
    team.start_writing()
    await_record(team)
    rules = team.get("prometheusrule/shop")["spec"]["groups"][0]["rules"]
    with open("docs/alerts.yaml") as alerts:
        text = alerts.read()
    require([(rule["alert"], rule["annotations"]["summary"]) for rule in rules] == re.findall(r"(?s)alert: (\w+).*?summary: ([^\n]+)", text), "the alerts differ")
    monitor = team.get("podmonitor/shop")["spec"]
    scraped = team.pods(*monitor["selector"]["matchLabels"].items())
    require(len(scraped) == 3, "the PodMonitor does not select the replicas")
    for pod in scraped:
        port = next(p["containerPort"] for p in pod.container["ports"] if p["name"] == monitor["podMetricsEndpoints"][0]["port"])
        require(until(lambda: "mosaik_health_level" in request(pod.address, "/metrics", port=port)[1]), f"{pod.name} serves no metrics")


def read_record(team):
    return (kube.api("GET", f"/api/v1/namespaces/{team.name}/configmaps/shop-cluster-id") or {}).get("data", {}).get("clusterId")


def await_record(team):
    """The replicas record the id by themselves, and their token allows nothing else."""
    team.cluster_id = require(until(lambda: read_record(team)), "the cluster id was not recorded")
    require(team.cluster_id in read_stored_ids(team), "the recorded id is not the cluster's")
    account = f"--as system:serviceaccount:{team.name}:default"
    for action in "create configmap/other", "patch configmap/other", "get secret/shop", "delete configmap/shop-cluster-id":
        team.run(f"kubectl auth can-i {action} {account}", succeeds=False)
    read_cluster_id(team)
    require("ClusterId is not set" not in team.pod(0).exec(["mosaik", "status"])[1], "the status asks for a cluster id")


def read_stored_ids(team):
    return team.pod(0).exec(["cat", "/data/mosaik/cluster"])[1].split()


def read_cluster_id(team):
    """Runs "mosaik status" in a pod until the cluster is healthy."""
    outputs = []
    def is_healthy():
        outputs.append(team.pod(0).exec(["mosaik", "status"]))
        require(outputs[-1][0] in (0, 1, 3, 4), outputs[-1][1])
        return outputs[-1][0] == 0
    require(until(is_healthy), outputs[-1][1])
    return re.search(r"\(Mosaik:ClusterId\) is (\S+)", outputs[-1][1])[1]


def is_limited(team, customers, source):
    """Returns whether orders that name these customers exceed the limit of five per minute."""
    statuses = [request(team.pod(0).address, "/orders/none", "POST", headers={"X-Forwarded-For": f"192.0.2.{n}"}, source=source)[0] for n in customers]
    require(set(statuses) <= {409, 429}, f"the orders were answered with {statuses}")
    return 429 in statuses


def upgrade(team):
    """Helm returns when all pods are updated. The new values trust an ingress, which no other client can impersonate."""
    require(is_limited(team, range(1, 21), GATEWAY), "X-Forwarded-For avoids the rate limit without a trusted proxy")
    team.deploy(image="shop:2", trustedProxies=[f"{GATEWAY}/32"])
    require(team.images() == ["shop:2"] * 3, f"Helm returned with the images {team.images()}")
    team.settle()
    require(not is_limited(team, range(21, 41), GATEWAY), "the customers of the ingress share a rate limit")
    require(is_limited(team, [41] * 20, GATEWAY), "a customer of the ingress has no rate limit")
    require(is_limited(team, range(42, 62), OUTSIDER), "X-Forwarded-For from an untrusted client avoids the rate limit")


def upgrade_while_down(team):
    """Kubernetes stops pod 2 although pod 0 is down. Pod 2 keeps voting, for longer than a host usually takes to stop, until pod 0 is back."""
    worker, needed = team.pod(0).node, team.pod(2)
    team.drain(worker)  # the pod stays Pending, because its volume is in that worker's zone
    require(until(lambda: team.get("pdb/shop")["status"]["disruptionsAllowed"] == 0), "the disruption budget allows a second drain")
    team.deploy("", image="shop:3")
    require(until(lambda: "[9495]" in needed.log.read_text() or needed.gone), "pod 2 did not log why it stays")
    end = time.monotonic() + HOST_SHUTDOWN_SECONDS
    while time.monotonic() < end and not needed.gone:
        team.await_writes()
    require(not needed.gone, "pod 2 has left, although the quorum needed it")
    team.run(f"kubectl uncordon {worker}")
    team.settle()


def crashing_release(team):
    """A release that crashes fails the upgrade, stops at its first pod, and is rolled back."""
    good = team.values["image"]
    team.deploy("--wait --timeout 15s", succeeds=False, image="shop:crashes")
    require(until(lambda: (pod := team.pod(2)) and pod.restarts > 0), "the release did not crash")
    require(team.images() == [good, good, "shop:crashes"], f"the rollout continued: {team.images()}")
    team.run(f"helm rollback shop --wait --timeout {HANG_SECONDS}s")
    team.values["image"] = good
    team.settle()


def cli(team):
    """The dashboard answers on the pod's loopback address, where port-forward connects. The separate pod reads the database and the backup."""
    pod = team.pod(0)
    dashboard = subprocess.Popen(pod.sandbox(["mosaik", "ui", "--port", "8081"]), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    url = dashboard.stdout.readline().strip()
    require(until(lambda: "shop-2" in pod.exec(["curl", "-s", url + "state.json"])[1]), "the dashboard does not show the replicas")
    os.kill(kube.find_child(dashboard.pid), 9)
    team.run("kubectl create job shop-cli --from=cronjob/shop-cli")
    team.run(f"kubectl wait job/shop-cli --for=jsonpath={{.status.ready}}=1 --timeout {HANG_SECONDS}s")
    separate, key = team.pods(("job-name", "shop-cli"))[0], list(team.acknowledged)[0]
    for command, expected in (["table", "dump", "main/stock"], key), (["backup", "list", team.values["backup"]], "main"):
        code, text = separate.exec(["mosaik", *command])
        require(code == 0 and expected in text, f"mosaik {command} exited with {code}: {text[-1000:]}")
    team.run("kubectl delete job shop-cli")


def drains(team):
    for worker in [pod.node for pod in team.pods()]:
        team.drain(worker)
        team.await_writes()
        team.run(f"kubectl uncordon {worker}")
        team.settle()


def scaling(team):
    for replicas in 6, 3:
        team.deploy(replicas=replicas)
        team.settle()
        team.await_writes()


def dead_worker(team):
    """Writes continue without the worker. Its pod moves to a new worker when the operator declares the old one out of service."""
    dead = team.pod(0)
    kube.power_off(dead.node)
    team.await_writes()
    require(until(lambda: all(address != dead.address for address, _ in kube.endpoints(team.name, "shop"))), "the dead pod stays in the Service")
    team.add_worker("new", dead.node[-1])
    team.run(f"kubectl taint node {dead.node} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
    team.settle()


def key_rotation(team):
    old, team.key = team.key, os.urandom(32).hex()
    for change in {"stringData": {"key": team.key, "previousKey": old}}, {"data": {"previousKey": None}}:
        team.run(f"kubectl patch secret shop -p '{json.dumps(change)}'")
        team.run("kubectl rollout restart statefulset/shop")
        team.run(f"kubectl rollout status statefulset/shop --timeout {HANG_SECONDS}s")
        team.settle()
    code, text = team.pod(0).exec(["env", f"Mosaik__Key={old}", "mosaik", "status", "--wait", "5s"])
    require(code != 0 and "key" in text, f"the old key still works: {text}")


def stop_all(team, stop):
    """Checks that no pod waits for a quorum that is stopping too."""
    pods = team.pods()
    stop()
    require(until(lambda: not team.pods()), "the pods did not stop")
    seconds = [round(pod.stop_seconds) for pod in pods]
    require(max(seconds) < 120, f"the pods took {seconds} s to stop")  # the hold would last 600 s


def scaling_to_zero(team):
    stop_all(team, lambda: team.deploy("", replicas=0))
    team.deploy(replicas=3)
    team.settle()


def delete_namespace(team):
    stop_all(team, lambda: team.run(f"kubectl delete namespace {team.name} --wait=false"))
    def is_gone():  # without a change, the namespace controller would look again only after half of the pods' grace period
        time.sleep(1)
        return not kube.api("PATCH", f"/api/v1/namespaces/{team.name}", {"metadata": {"annotations": {"checked": kube.now()}}})
    require(until(is_gone), "the namespace was not deleted")
    team.create_namespace()


def read_restore_values(team):
    """Returns the chart's values that restore the cluster once it is lost."""
    code, text = team.pod(0).exec(["mosaik", "backup", "list", team.values["backup"], "--json"])
    names = re.findall('"cluster":"([^"]+)"', text)
    require(code == 0 and names, f"mosaik backup list exited with {code}: {text[-1000:]}")
    return dict(restoreFrom=team.values["backup"], restoreReplaces=names[0])


def restore_by_install(team):
    values = read_restore_values(team)
    delete_namespace(team)
    team.deploy(**values)
    team.settle()
    expected = team.cluster_id
    await_record(team)
    require(expected in read_stored_ids(team), "the cluster id has changed")


def read_unready_reason(pod):
    """A probe that fails makes the pod log the reason."""
    if request(pod.address, "/ready")[0] != 503:
        return ""
    return (re.findall("This replica is not ready: (.*)", pod.log.read_text()) or [""])[-1]


def restore_by_upgrade(team):
    """The volumes are lost, and the record remains. The pods ask for RestoreFrom, which a rolling update gives to only one pod at first."""
    values = read_restore_values(team)
    uninstall(team)
    team.run("kubectl delete pvc --all")
    team.deploy("")
    require(until(lambda: ["RestoreFrom" in read_unready_reason(pod) for pod in team.pods()] == [True] * 3), "the pods do not ask for RestoreFrom")
    team.deploy(**values)
    team.settle()


def uninstall(team):
    stop_all(team, lambda: team.run("helm uninstall shop"))


def reinstall(team):
    """The volumes and the record outlive the release. Applying the rendered chart, as GitOps tools do, changes nothing."""
    uninstall(team)
    team.deploy()
    team.settle()
    (WORK / f"{team.name}-rendered.yaml").write_text(team.run(f"helm template shop {team.chart} -f {team.name}.yaml"))
    team.run(f"kubectl apply --server-side --force-conflicts --field-manager gitops -f {team.name}-rendered.yaml")


def lost_volumes(team):
    """Without a backup, only the record keeps the pods from starting empty. They name it, and start empty once it has been deleted."""
    uninstall(team)
    team.stop_writing()
    team.run("kubectl delete pvc --all")
    team.deploy("", backup="", restoreFrom="", restoreReplaces="")
    def refuse():
        return ["remove the ConfigMap shop-cluster-id" in read_unready_reason(pod) for pod in team.pods()] == [True] * 3
    require(until(refuse), "the pods do not name the record")
    require(request(team.pod(0).address, "/stock/apple?count=1", "PUT")[0] == 503 and refuse(), "the pods have started empty")
    require(request(team.pod(0).address, "/live")[0] == 200, "a waiting pod is not live")

    lost_id, team.acknowledged = team.cluster_id, {}
    team.run("kubectl delete configmap shop-cluster-id")
    stop_all(team, lambda: team.deploy("", replicas=0))
    team.deploy(replicas=3)
    team.settle()
    team.start_writing()
    await_record(team)
    require(team.cluster_id != lost_id, "the new cluster has the id of the lost one")


def install_earlier_chart(team):
    """The chart of the latest release runs three replicas on two workers."""
    for zone in "ab":
        team.add_worker(zone, zone)
    team.create_namespace()
    team.chart = EARLIER_CHART
    team.deploy()
    team.settle()
    team.start_writing()


def change_release(team, command, is_current):
    """Runs a Helm command that must replace every pod, and keep the StatefulSet and the volumes."""
    def identify():
        return {item["metadata"]["uid"] for item in team.get("statefulset,pvc")["items"]}
    kept, pods = identify(), team.pods()
    team.run(f"{command} --wait --timeout {HANG_SECONDS}s")
    team.settle()
    require(identify() == kept and all(pod.gone for pod in pods), "the release did not replace exactly the pods")
    require(all(pod.spec["automountServiceAccountToken"] == is_current for pod in team.pods()), "the pods are from the wrong chart")


def upgrade_chart(team):
    """The team's unchanged values work with today's chart, which records the existing id, and the release can be rolled back."""
    existing = read_stored_ids(team)
    change_release(team, f"helm upgrade shop {CHART} -f {team.name}.yaml", is_current=True)
    await_record(team)
    require(team.cluster_id in existing, "the upgrade has changed the cluster id")
    change_release(team, "helm rollback shop", is_current=False)


def added_worker(team):
    """A new worker does not block the upgrade, in which the new values are absent."""
    team.add_worker("c", "c")
    team.chart = CHART
    change_release(team, f"helm upgrade shop {CHART} --reuse-values", is_current=True)


def pod_values(team):
    """The values for pods reach the replicas and the CLI. The IPv6 socket also serves the IPv4 peers here."""
    labels, annotations = {"azure.workload.identity/use": "true"}, {"prometheus.io/scrape": "false"}
    selector, toleration = {"pool": "shop"}, dict(key="dedicated", operator="Exists", effect="NoSchedule")
    team.run(f"kubectl label nodes -l team={team.name} pool=shop")
    team.run(f"kubectl taint nodes -l team={team.name} dedicated:NoSchedule")
    team.deploy(podLabels=labels, podAnnotations=annotations, nodeSelector=selector, tolerations=[toleration], listenAddress="::")
    team.settle()
    team.run("kubectl create job shop-cli --from=cronjob/shop-cli")
    separate = require(until(lambda: team.pods(("job-name", "shop-cli"))), "the CLI's pod got no worker")
    for pod in team.pods() + separate:
        for wanted, found in (labels, pod.metadata["labels"]), (annotations, pod.metadata["annotations"]), (selector, pod.spec["nodeSelector"]):
            require(wanted.items() <= found.items(), f"{pod.name} lacks {wanted}")
        tolerated = [toleration.get("key") for toleration in pod.spec["tolerations"] if toleration.get("effect") == "PreferNoSchedule"]
        require(tolerated == ["DeletionCandidateOfClusterAutoscaler"], f"{pod.name} tolerates the PreferNoSchedule taints {tolerated}")
    team.run("kubectl delete job shop-cli")
    sockets = team.pod(0).exec(["cat", "/proc/net/udp6", "/proc/net/tcp6"])[1]
    require(all(f"{0:032}:{port:04X}" in sockets for port in (7001, 9464)), f"the replica does not listen on IPv6: {sockets}")


def hung_replica(team):
    """The liveness probe kills a process that ignores SIGTERM, without waiting for the quorum hold."""
    pod = team.pod(1)
    restarts = pod.restarts
    pod.freeze()
    require(until(lambda: pod.restarts > restarts), "the hung replica was not restarted")
    probe = pod.container["livenessProbe"]
    seconds = probe["periodSeconds"] * probe["failureThreshold"] + pod.stop_seconds
    require(pod.exit_code == 137 and seconds < 180, f"the hung replica exited with {pod.exit_code} after {seconds:.0f} s")
    team.settle()


def refused_start(team):
    """A replica with an invalid setting says so and exits with 78. The rollout stops at that pod."""
    team.deploy("--set clusterId=mistyped")
    require(until(lambda: (pod := team.pod(2)) and pod.exit_code == 78), "the replica did not exit with 78")
    require(re.search("The service cannot start. .*ClusterId", team.pod(2).log.read_text()), "the replica did not name the setting")
    team.deploy()
    team.settle()


def placement(team):
    """Pods spread over workers and zones, although the scheduler prefers large and untainted workers. Other teams place these pods, whose image does not exist."""
    layouts = {  # the zones of the workers, of which the first two are large, and the expected pods per zone
        "no-zones": ([None] * 3, {None: 3}), "one-zone": ("aaa", {"a": 3}), "two-zones": ("aab", {"a": 2, "b": 1}), "three-zones": ("aabc", dict.fromkeys("abc", 1)),
        "tainted": ("aaa", {"a": 3})}
    for name, (zones, expected) in layouts.items():
        other = Team(f"{team.name}-{name}")
        for number, zone in enumerate(zones):
            other.add_worker(number, zone, cores=64 if number < 2 else 1)
        other.create_namespace()
        if name == "tainted":
            other.run(f"kubectl taint node {other.name}-2 DeletionCandidateOfClusterAutoscaler=1:PreferNoSchedule")
        other.deploy("", image="shop:missing")
        require(until(lambda: len(other.pods()) == 3), f"{name}: the pods got no workers")
        workers = [int(pod.node[-1]) for pod in other.pods()]
        require(len(set(workers)) == 3 and collections.Counter(zones[n] for n in workers) == expected, f"{name}: the pods are on the workers {workers}")
        other.run("helm uninstall shop")


UNPLANNED = dead_worker, hung_replica, scaling_to_zero, restore_by_install, restore_by_upgrade, reinstall, lost_volumes  # these interrupt the service, so writes may fail
PLANS = {
    "releases": [install, upgrade, upgrade_while_down, crashing_release, cli, scaling_to_zero, restore_by_install, reinstall],
    "workers": [install, placement, drains, scaling, dead_worker, key_rotation, restore_by_upgrade],
    "charts": [install_earlier_chart, upgrade_chart, added_worker, pod_values, refused_start, hung_replica, lost_volumes],
}


def work(name, plan):
    team = Team(name)
    for operation in plan:
        began = time.monotonic()
        try:
            if operation != plan[0]:
                team.start_writing()
            operation(team)
            require(read_record(team) == team.cluster_id, "the recorded cluster id has changed")
            text = team.check_writes(may_fail=operation in UNPLANNED)
        except Exception:
            team.is_writing = False
            print(f"FAIL  {name}: {operation.__name__}, so the later operations did not run\n{traceback.format_exc()}{team.describe()}", flush=True)
            return
        results.append(operation)
        print(f"ok    {name}: {operation.__name__} in {time.monotonic() - began:.0f} s; {text}", flush=True)


def define_resource(kind):
    """Stands in for a definition of the Prometheus Operator."""
    group, plural = "monitoring.coreos.com", f"{kind.lower()}s"
    version = dict(name="v1", served=True, storage=True, schema={"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}})
    kube.api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": f"{plural}.{group}"}, "spec": dict(group=group, scope="Namespaced", names=dict(kind=kind, plural=plural), versions=[version])})
    require(until(lambda: kube.api("GET", f"/apis/{group}/v1/{plural}")), f"{kind} was not defined")


def main():
    image = json.loads((WORK / "image/image.json").read_text())
    image["variables"] |= dict(
        Mosaik__Allow="TemporaryDirectory", AWS_EC2_METADATA_DISABLED="true", DOTNET_SYSTEM_GLOBALIZATION_INVARIANT="true",
        Logging__Console__FormatterName="simple", Logging__Console__FormatterOptions__SingleLine="true", Logging__Console__FormatterOptions__TimestampFormat="HH:mm:ss.f ",
        DOTNET_gcServer=0, DOTNET_TieredPGO=0, DOTNET_TC_CallCountThreshold="FFFF", DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0)  # many pods share few cores
    kube.images |= {f"shop:{tag}": image for tag in "123"} | {"shop:crashes": image | {"command": ["false"]}}
    kube.create_network()
    kube.sh(f"ip address add {OUTSIDER}/16 dev lan")
    start_store()
    kube.start()
    for kind in "PodMonitor", "PrometheusRule":
        define_resource(kind)
    create_bucket()
    chosen = [globals()[name] for name in sys.argv[1:]]
    plans = {"chosen": chosen if chosen[0] == install_earlier_chart else [install, *chosen]} if chosen else PLANS
    for thread in [kube.spawn(work, name, plan) for name, plan in plans.items()]:
        thread.join()
    os._exit(len(results) != sum(len(plan) for plan in plans.values()))


main()
