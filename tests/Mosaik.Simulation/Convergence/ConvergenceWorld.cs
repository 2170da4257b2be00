using System.Net;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Convergence;

/// <summary>
/// A service of 5 to 15 instances in zones must organize itself again after faults: two minutes after the last one, its voters and its leader
/// are the desired ones, every instance serves, and nothing moves any more. This part has the clients and the checks.
/// </summary>
internal sealed partial class ConvergenceWorld : NodeWorld
{
    private const int MinInstances = 5, MaxInstances = 15;
    private const string Placed = "the placement is the desired one", Serves = "every instance serves", Rests = "nothing moves any more";
    private const string Bonded = "only voters have all bonds";

    private static readonly TimeSpan ConvergenceTime = TimeSpan.FromMinutes(2), RestTime = TimeSpan.FromSeconds(60), PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly RandomSource _random;
    private readonly Instance[] _instances;
    private readonly List<int> _acknowledged = [];
    private int _count, _nextOrder;

    private ConvergenceWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _random = RandomOf("plan");
        (HasDisks, Zones, Replicas) = (!_random.OneIn(4), _random.Pick(1, 2, 3, 3, 3), _random.OneIn(5) ? 5 : 3);
        var hostsPerZone = _random.Pick(1, 2, 4);
        _instances = [.. Enumerable.Range(0, MaxInstances).Select(number => new Instance(this, number, _random.NextBelow(Zones), _random.NextBelow(hostsPerZone)))];
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(1.5), 0);
    }

    public bool HasDisks { get; }

    public int Zones { get; }

    public int Replicas { get; }

    private Instance[] Running => Array.FindAll(_instances, static instance => instance.IsRunning);

    private Instance[] Voters => Array.FindAll(Running, static instance => instance.Status.IsVoter);

    private Instance? Leader => Array.Find(Running, static instance => instance.Status.IsLeader);

    /// <summary>The answer of the service's DNS name, which also lists instances that are down.</summary>
    public IPAddress[] GetAddresses() => [.. _instances[.._count].Select(static instance => instance.Address)];

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override async Task RunAsync()
    {
        await ScaleAsync();
        var client = Spawn("the client", WriteAsync);
        await InjectFaultsAsync();

        await DelayAsync(ConvergenceTime);
        CheckPlacement();
        CheckBonds();
        var placement = DescribePlacement();
        await Task.WhenAll(Running.Select(instance => ExpectAsync(CheckServesAsync(instance), 5, Serves, $"{instance.Name} serves")));
        await ExpectStreamsAsync(1, Serves);
        for (var end = Now + RestTime; Now < end && Violation is null; await DelayAsync(TimeSpan.FromSeconds(1)))
            Require(DescribePlacement() == placement, Rests, $"the placement was {placement}, and is {DescribePlacement()}");

        IsStopping = true;
        await client;
        await Task.WhenAll(Running.Select(static instance => instance.CrashAsync(isHostRunning: false)));
    }

    protected override string Describe() => $"{Replicas} voters, {(HasDisks ? "with" : "without")} disks, slow: {_slow?.Name ?? "none"}"
        + string.Concat(_instances[.._count].Select(static instance => $"\n    {instance}"));

    protected override string NameOf(int node) => _instances[node].Name;

    private static string Join(Instance[] instances) => string.Join(' ', instances.Select(static instance => instance.Name));

    private void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    private string DescribePlacement() => $"{Join(Voters)}, led by {Leader?.Name} in term {Leader?.Status.Term}";

    /// <summary>Whether the cluster tolerates the loss of another instance.</summary>
    private bool IsWhole() => Array.TrueForAll(Running, static instance => instance.IsServing) && Leader is { Status: { IsSettled: true } status }
        && status.Voters.Count == Replicas && status.Voters.All(voter => Array.Exists(Voters, instance => instance.Node.Local.Id == voter.PeerId));

    private void CheckPlacement()
    {
        Record(Leader?.Number ?? 0, "leads at the end");
        Require(IsWhole(), Placed, "the roster is incomplete, or an instance is not ready");
        Require(Leader != _slow || _slow is null, "a slow leader is replaced", $"{_slow?.Name} still leads");
        if (PlacementOracle.FindBetter(Voters, Running, _slow) is { } better)
            Fail(Placed, $"the voters are {Join(Voters)}, but {Join(better)} would be better. {Describe()}");
    }

    private void CheckBonds()
    {
        var (running, voters) = (Running, Voters);
        foreach (var instance in running)
        {
            var others = Array.FindAll(running, other => other != instance);
            var isMesh = voters.Contains(instance) || running.Length <= instance.Node.Groups.Context.Options.MaxMeshSize;
            var expected = isMesh ? others : voters;
            Require(GetIds(expected).SetEquals(instance.Bonds.Select(static bond => bond.PeerId)), Bonded, $"{instance.Name} has {instance.Bonds.Count} bonds");
            Require(GetIds(others).SetEquals(instance.Bonds.Members), "every member knows the running members", $"{instance.Name} knows other members");
        }

        static HashSet<PeerId> GetIds(Instance[] instances) => [.. instances.Select(static instance => instance.Node.Local.Id)];
    }

    private async Task CheckServesAsync(Instance instance)
    {
        var (order, expected) = (_nextOrder++, _acknowledged.ToArray());
        await instance.Orders.SetAsync(order, order);
        await instance.Orders.CatchUpAsync();
        Require(Array.TrueForAll(expected, instance.Orders.ContainsKey), "no acknowledged write is lost", $"{instance.Name} lacks an order");
        Require(await instance.Caller.CallAsync(order) == order, Serves, $"{instance.Name} got the wrong answer");
    }

    /// <summary>Writes about once per second, because only writes reveal a slow disk.</summary>
    private async Task WriteAsync()
    {
        var random = RandomOf("client");
        for (; !IsStopping; await DelayAsync(random.Milliseconds(200, 1800)))
        {
            if (Array.FindAll(Running, static instance => instance.IsServing) is not { Length: > 0 } serving)
                continue;
            var (instance, order) = (random.Pick(serving), _nextOrder++);
            try
            {
                await instance.Orders.SetAsync(order, order);
                _acknowledged.Add(order);
            }
            catch (Exception error) when (error is MosaikException or ObjectDisposedException && Now < _lastFaultAt + ConvergenceTime)
            {
                Record(instance.Number, "fails a write", order);
            }
        }
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "convergence";

        public int Plan => 2;

        public string Summary => "5 to 15 complete nodes in zones return to the desired placement after kills, partitions, updates, scaling, and slow links and disks";

        public int SeedsAmongAll(int seeds) => (seeds + 29) / 30;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new ConvergenceWorld(seed, options);
            return world.Run(seed);
        }
    }
}
