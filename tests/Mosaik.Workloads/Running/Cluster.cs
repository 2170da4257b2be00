using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Kinds;

namespace Mosaik.Workloads.Running;

internal sealed record Replica<T>(Network Node, T Handle);

/// <summary>The simulated nodes of one run.</summary>
internal sealed class Cluster(SimulatedWorld world, Surroundings surroundings)
{
    private readonly long _start = world.Time.GetTimestamp();
    private readonly List<Network> _started = [];
    private readonly HashSet<Network> _crashed = [];
    private Replica<Store>[]? _store;

    public IReadOnlyList<Network> Nodes { get; private set; } = [];

    /// <summary>The nodes in the order in which the calls of the last started traffic number them.</summary>
    public IReadOnlyList<Network> Callers { get; private set; } = [];

    public TimeProvider Time => world.Time;

    public double NowMs => Time.GetElapsedTime(_start).TotalMilliseconds;

    /// <summary>The first wrong result or unexpected exception, or null.</summary>
    public string? Error { get; private set; }

    public async Task StartAsync()
    {
        world.Links.Default = CreateLink(surroundings.RoundTripMs);
        while (_started.Count < surroundings.Nodes)
            await StartNodeAsync();
        Callers = Nodes = [.. _started];
        if (surroundings.Fault is not { } fault)
            return;
        while (_started.Count < Nodes.Count + fault.DepartingPeers)
            await StartNodeAsync();
        if (fault.SlowRoundTripMs is { } roundTripMs)
        {
            foreach (var other in _started.Where(other => other != Nodes[fault.Node]))
                SetRoundTrip(Nodes[fault.Node], other, roundTripMs);
        }
    }

    public async Task<Network> StartNodeAsync()
    {
        var number = _started.Count;
        var node = await world.StartAsync("workload", CreateOptions(number));
        foreach (var neighbor in _started.Where((_, other) => ZoneOf(number) is { } zone && zone == ZoneOf(other)))
            SetRoundTrip(node, neighbor, surroundings.RoundTripInZoneMs);
        _started.Add(node);
        return node;
    }

    /// <summary>
    /// Opens a new group on all nodes. The result has the leader first and the non-voters last, because a caller's role decides its latency, and
    /// chance decides the roles.
    /// </summary>
    public async Task<Replica<T>[]> OpenAsync<T>(Func<Network, T> open)
    {
        var earlier = Nodes[0].Monitor.Here.Groups.Select(static group => group.Id).ToHashSet();
        var replicas = Nodes.Select(node => new Replica<T>(node, open(node))).ToArray();
        do
            await DelayAsync(2000);
        while (!Nodes.All(node => FindGroup(node) is { IsOnline: true }));
        replicas = [.. replicas.OrderBy(replica => FindGroup(replica.Node)?.Leader != replica.Node.Local.Id).ThenBy(replica => FindGroup(replica.Node)?.Role != GroupRole.Voter)];
        Callers = [.. replicas.Select(static replica => replica.Node)];
        return replicas;

        Monitoring.GroupFigures? FindGroup(Network node) => node.Monitor.Here.Groups.FirstOrDefault(group => !earlier.Contains(group.Id));
    }

    public async Task<Replica<Store>[]> OpenStoreAsync() =>
        _store ??= await OpenAsync(static node => node.Collections.Database("store", static schema => new Store(schema)));

    /// <summary>Waits in virtual time. <see cref="Task.Delay(TimeSpan, TimeProvider)"/> would drop fractions of a millisecond.</summary>
    public async Task DelayAsync(double milliseconds, CancellationToken cancellationToken = default)
    {
        if (milliseconds <= 0)
            return;
        var elapsed = new TaskCompletionSource();
        await using var timer = Time.CreateTimer(_ => elapsed.TrySetResult(), null, TimeSpan.FromMilliseconds(milliseconds), Timeout.InfiniteTimeSpan);
        using var registration = cancellationToken.Register(() => elapsed.TrySetCanceled(cancellationToken));
        await elapsed.Task;
    }

    public void Check(bool isRight, string error) => Error ??= isRight ? null : error;

    /// <summary>Starts work that nobody awaits. Its exception becomes the run's error, unless the work belongs to a node that has crashed.</summary>
    public void RunInBackground(Func<Task> work, Network? node = null)
    {
        _ = ObserveAsync();

        async Task ObserveAsync()
        {
            try
            {
                await work();
            }
            catch (Exception error)
            {
                Check(node is not null && HasCrashed(node), $"{error}");
            }
        }
    }

    public void Isolate(Network node) => world.Isolate(node);

    public void Heal() => world.Heal();

    public bool HasCrashed(Network node) => _crashed.Contains(node);

    public void Crash(Network node)
    {
        if (_crashed.Add(node))
            world.Crash(node);
    }

    public void CrashDepartingPeers() => _started[Nodes.Count..].ForEach(Crash);

    /// <summary>Stops the nodes without draining, because an overloaded run leaves a backlog that is not measured.</summary>
    public void CrashAll() => _started.ForEach(Crash);

    private static LinkConditions CreateLink(double roundTripMs) =>
        new() { MinLatency = TimeSpan.FromMilliseconds(0.45 * roundTripMs), MaxLatency = TimeSpan.FromMilliseconds(0.55 * roundTripMs) };

    private void SetRoundTrip(Network node, Network other, double roundTripMs)
    {
        var (first, second) = (node.Local.Endpoint.LocalAddresses[0].Address, other.Local.Endpoint.LocalAddresses[0].Address);
        world.Links.Set(first, second, CreateLink(roundTripMs));
        world.Links.Set(second, first, CreateLink(roundTripMs));
    }

    private string? ZoneOf(int number) => surroundings.Zones == 0 ? null : $"zone-{number % surroundings.Zones}";

    private NetworkOptions CreateOptions(int number)
    {
        var options = surroundings.Formats switch
        {
            Formats.SafeDefaults => NetworkOptions.SafeDefaults with { Key = "the-key-of-generated-workloads", Allow = Allowances.NoPersistence },
            Formats.Postcard => new NetworkOptions { Format = DatumFormat.Postcard },
            Formats.Json => new NetworkOptions { Format = DatumFormat.Json() },
            Formats.JsonExceptOnFirstNode when number > 0 => new NetworkOptions { Format = DatumFormat.Json() },
            _ => new NetworkOptions(),
        };
        if (surroundings.Formats != Formats.SafeDefaults) // releases up to 0.3 allowed early reads and shared values without the safe defaults
            options = options with { Allow = Allowances.EarlyReads | Allowances.SharedValues };
        return options with { Name = $"node-{number}", Zone = ZoneOf(number), Replicas = surroundings.Voters, LoggerFactory = NullLoggerFactory.Instance };
    }
}
