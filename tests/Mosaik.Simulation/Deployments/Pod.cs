using System.Net;

namespace Mosaik.Simulation.Deployments;

/// <summary>A replica of the service with its volume. The volume holds the node's identity, and outlives the pod's processes.</summary>
internal sealed class Pod(DeploymentsWorld world, int index, Release release)
{
    public const int Port = 7001;

    /// <summary>A ready pod stays ready until its probe has failed for this long, as with a failure threshold in Kubernetes.</summary>
    private static readonly TimeSpan FailureThreshold = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(30);

    private readonly List<Task> _requests = [];
    private TimeSpan _passedProbeAt;
    private byte _starts;

    public int Index => index;

    public string Name { get; } = $"n{index}";

    public Release Release { get; set; } = release;

    public NodeDisk Disk { get; } = new(world, index, world.Plan.SlowestFlush);

    public IPAddress Address => new([10, 5, (byte)index, world.Plan.KeepsAddresses ? (byte)1 : _starts]);

    /// <summary>The running node; null while the pod has no process.</summary>
    public Network? Network { get; private set; }

    public IReadOnlyList<StoreReplica> Replicas { get; private set; } = [];

    /// <summary>Whether the orchestrator considers the pod ready, and the load balancer sends requests to it.</summary>
    public bool IsReady { get; private set; }

    /// <summary>Whether the pod has never been ready, so that its volume may still be empty.</summary>
    public bool IsFresh { get; private set; } = true;

    public bool IsTerminating { get; private set; }

    /// <summary>Whether the pod runs without the <c>Replicas</c> setting of its release.</summary>
    public bool IsMisconfigured { get; set; }

    public async Task StartAsync()
    {
        _starts++;
        world.Record(index, "starts", Release.Number);
        world.Outages.Admit(this);
        var network = await world.StartNodeAsync(Name, new NetworkOptions
        {
            Replicas = IsMisconfigured ? null : Release.Replicas,
            ClusterId = world.ClusterId,
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult(world.Cluster.Addresses()),
            PortProbe = (at, _) => Task.FromResult(world.Transports.FindTransport(at) is null && !world.Transports.Links.IsBlocked(Address, at.Address)),
            Disk = Disk.Mount(isEmpty: false, world.Time),
            ReportsHealth = world.Health is not null,
            HungJobThreshold = HealthOracle.HungJobTime,
        }, []);
        Replicas = [.. Release.Stores.Select(store => StoreReplica.Open(world, this, network, store))];
        Network = network;
        if (!IsMisconfigured)
            world.Health?.Attach(this, network);
    }

    /// <summary>Runs the readiness probe, and checks what a passed probe promises.</summary>
    public void Probe()
    {
        if (Network is not { } network || IsTerminating)
            return;
        foreach (var replica in Replicas)
            replica.Store.CheckGroup(replica);
        if (network.CheckReadiness().IsReady)
            Pass();
        else if (IsReady && world.Now - _passedProbeAt >= FailureThreshold)
            SetReady(false);
    }

    /// <summary>Registers a request that a graceful shutdown waits for, as a web server does.</summary>
    public void Serve(Task request)
    {
        _requests.RemoveAll(static r => r.IsCompleted);
        _requests.Add(request);
    }

    /// <summary>Takes the pod out of the load balancer, drains its requests, and stops the node gracefully.</summary>
    public async Task StopAsync()
    {
        var network = Network ?? throw new InvalidOperationException($"{Name} is not running.");
        world.Record(index, "stops");
        (IsReady, IsTerminating) = (false, true);
        await world.ExpectAsync(ShutDownAsync(network), GracePeriod.TotalSeconds, "a shutdown completes", $"{Name} stops");
        world.Record(index, "has stopped");
        (Network, Replicas, IsTerminating) = (null, [], false);
    }

    public async Task CrashAsync()
    {
        var network = Network ?? throw new InvalidOperationException($"{Name} is not running.");
        world.Record(index, "crashes");
        (Network, Replicas, IsReady) = (null, [], false);
        world.Transports.Crash(Address);
        Disk.Crash();
        network.Abort();
        await world.ExpectAsync(network.DisposeAsync().AsTask(), GracePeriod.TotalSeconds, "a shutdown completes", $"{Name} is aborted");
    }

    public override string ToString() => Network is not { } network
        ? $"{Name} {Release} down"
        : $"{Name} {network.Local.Id:S} {Release} {(IsTerminating ? "Terminating." : network.CheckReadiness().ToString())} "
            + string.Join(' ', Replicas.Select(Describe));

    private static string Describe(StoreReplica replica) => $"[{replica.Store} {replica.GroupId:S} {(replica.IsOnline ? "online" : "offline")} "
        + $"voters {string.Join(',', replica.Voters.Select(static voter => $"{voter.PeerId:S}"))}]";

    private void Pass()
    {
        if (IsMisconfigured)
            world.FailWithState("a misconfigured replica is unready", $"{Name} is ready without Replicas");
        foreach (var replica in Replicas.Where(static r => !r.Store.IsInTransition))
            replica.Store.CheckHolds(replica, replica.AcknowledgedAtStart, "a ready replica has the data");
        (_passedProbeAt, IsFresh) = (world.Now, false);
        if (!IsReady)
            SetReady(true);
    }

    private void SetReady(bool isReady)
    {
        IsReady = isReady;
        world.Record(index, isReady ? "is ready" : "is unready");
    }

    private async Task ShutDownAsync(Network network)
    {
        await Task.WhenAll(_requests);
        if (world.Plan.ClosesHandlesFirst)
        {
            foreach (var replica in Replicas)
                await replica.DisposeAsync();
        }

        await network.DisposeAsync();
    }
}
