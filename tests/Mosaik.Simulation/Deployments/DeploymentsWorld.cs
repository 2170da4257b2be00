using Mosaik.Groups;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments;

/// <summary>One run: a service is started, and then goes through a few operations while clients write to it.</summary>
internal sealed partial class DeploymentsWorld : NodeWorld
{
    private readonly RandomSource _script;
    private readonly List<string> _notes = [];
    private Release _release;
    private int _stores;

    public DeploymentsWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        Plan = new DeploymentsPlan(RandomOf("plan"), IsSparse);
        _script = RandomOf("script");
        (Cluster, Clients, Outages) = (new Orchestrator(this), new Clients(this), new Outages(this));
        Transports.Links.Default = Links(Plan.MaxLatency, 0);
        var first = NewStore(Plan.FirstStore);
        _release = new Release(1, Plan.Replicas, Plan.HasSecondStore ? [first, NewStore(StoreKind.Map)] : [first]);
    }

    public DeploymentsPlan Plan { get; }

    /// <summary>Whether the run is <see cref="StopOnlyHolderAsync"/> instead of random operations.</summary>
    public bool StopsOnlyHolder { get; init; }

    public Orchestrator Cluster { get; }

    public Clients Clients { get; }

    public Outages Outages { get; }

    /// <summary>The setting that some teams add after the first deployment.</summary>
    public string? ClusterId { get; private set; }

    /// <summary>The smallest voter count that a group may have during the current operation.</summary>
    public int FewestVoters { get; private set; }

    /// <summary>The plan and the operations, for the output of a replay.</summary>
    public IReadOnlyList<string> Notes => [Plan.ToString(), .. _notes, $"slowest graceful write: {Clients.Slowest.TotalSeconds:f3} s"];

    /// <summary>Reports a violation together with the operations so far and the state of all pods.</summary>
    public void FailWithState(string invariant, string detail)
    {
        if (Violation is null)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    public override void OnError(string node, string message, Exception? exception)
    {
        var isPlanned = NodeDisk.IsCausedByCrash(exception)
            || (node == _fullDisk?.Name && exception is StorageException { Problem: StorageProblem.Full })
            || Cluster.Pods.Concat(Cluster.Deleting).Any(pod => pod.IsMisconfigured && pod.Name == node && exception is null);
        if (!isPlanned)
            base.OnError(node, message, exception);
    }

    protected override string Describe() => $"{string.Join("; ", _notes)}{Cluster}{string.Concat(Health?.Health?.Problems.Select(static problem => $"\n    {problem.Summary} {problem.Cause}") ?? [])}";

    protected override async Task RunAsync()
    {
        Log(Plan.ToString());
        _ = Spawn("the probes", ProbeAsync);
        _ = Spawn("the clients", Clients.RunAsync);
        if (StopsOnlyHolder || LastingFault is not null)
        {
            await (LastingFault is { } fault ? JudgeHealthAsync(fault) : StopOnlyHolderAsync());
            IsStopping = true;
            return;
        }

        await Cluster.AddAsync(_release, Plan.Pods);
        await SettleAsync();
        if (RandomOf("cluster id").OneIn(3) && Cluster.Pods[0].Network?.Groups.Context.Cluster.Id is { } id)
            Note(FaultKind.ClusterId, $"set ClusterId to {ClusterId = id.ToString()}");
        for (var i = 0; i < Plan.Operations; i++)
        {
            await OperateAsync();

            // An operation may follow as soon as readiness reports that the one before is complete.
            if (i == Plan.Operations - 1 || Clients.ToleratesFailures || _script.OneIn(2))
                await SettleAsync();
        }

        IsStopping = true;
    }

    private Store NewStore(StoreKind kind) => new(this, $"{(kind == StoreKind.Map ? "map" : "machine")}{++_stores}", kind);

    private void Note(FaultKind kind, string operation)
    {
        Faults.Count(kind);
        _notes.Add(operation);
        Log($"OPERATION {operation}");
    }

    private async Task ProbeAsync()
    {
        while (!IsStopping)
        {
            foreach (var pod in Cluster.Pods)
                pod.Probe();
            await DelayAsync(Plan.ProbePeriod);
        }
    }

    /// <summary>Waits for the state that every operation must lead to, and proves that each store accepts a write.</summary>
    private async Task SettleAsync()
    {
        await Clients.PauseAsync();

        // After an outage, a node may count a dead connection as alive until ten heartbeats have been missed.
        if (Clients.ToleratesFailures)
            await DelayAsync(TimeSpan.FromSeconds(6));
        await Cluster.WhenAllReadyAsync();
        await Cluster.WaitAsync(() => Replicas().All(static replica => replica.IsOnline), "every store is online on every pod");
        await UntilAsync(() => Replicas().All(HasConfiguredVoters), 90, "the voter count is the configured one", "all voters are running pods");
        var pod = _script.Pick(Cluster.Pods);
        foreach (var replica in pod.Replicas)
        {
            replica.Store.IsInTransition = false;
            if (await Clients.TryWriteAsync(pod, replica) is { } error)
                FailWithState("a roll-out completes", $"{replica} rejects a write afterwards: {error.Message}");
        }

        await UntilAsync(() => Replicas().All(static r => r.Store.IsCompleteOn(r)), 10, "no acknowledged write is lost", "all pods have all writes");
        Clients.ToleratesFailures = false;

        IEnumerable<StoreReplica> Replicas() => Cluster.Pods.SelectMany(static pod => pod.Replicas);
    }

    private bool HasConfiguredVoters(StoreReplica replica) => replica.Voters.Count == (_release.Replicas ?? 0)
        && replica.Voters.All(voter => Cluster.Pods.Any(pod => pod.Network?.Local.Id == voter.PeerId));
}
