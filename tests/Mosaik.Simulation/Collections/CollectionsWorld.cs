using Mosaik.Testing;

namespace Mosaik.Simulation.Collections;

/// <summary>One run: full nodes share a collection, and most of them write to it while faults are injected.</summary>
/// <remarks>
/// After the last fault, all members must converge byte for byte. Then one or two new nodes must catch up under write load, while their
/// snapshot sources fail. Finally, the ledger checks the history, and no connections or timers may remain.
/// </remarks>
internal sealed class CollectionsWorld : NodeWorld
{
    private const double ConvergenceSeconds = 60;
    private const int FewestWrites = 10;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly List<CollectionNode> _nodes;
    private readonly SimulationRandom _random;
    private CollectionsFaults? _faults;
    private bool _isChecked;

    public CollectionsWorld(ulong seed, RunOptions options, CollectionsVariant variant)
        : base(seed, options)
    {
        _random = RandomOf("world");
        Plan = new CollectionsPlan(RandomOf("plan"), variant);
        Transports.StreamWindow = Plan.StreamWindow;
        Transports.MaxChunkBytes = Plan.MaxChunkBytes;
        Transports.Links.Default = Links(Plan.MaxLatency, Plan.Loss);
        Ledger = new CollectionLedger(this);
        _nodes = [.. Plan.Roles.Select((role, i) => new CollectionNode(this, i, role))];
    }

    public CollectionsPlan Plan { get; }

    public CollectionLedger Ledger { get; }

    public IReadOnlyList<CollectionNode> Nodes => _nodes;

    /// <summary>Whether writers are paused, so that members can be compared.</summary>
    public bool AreWritersPaused { get; private set; }

    private IEnumerable<CollectionNode> Members => _nodes.Where(static node => node.Handle is not null);

    /// <inheritdoc/>
    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception))
            base.OnError(node, message, exception);
    }

    protected override string Describe() => string.Join("; ", _nodes);

    protected override async Task RunAsync()
    {
        Log(Plan.ToString());
        foreach (var node in _nodes)
            await node.StartAsync();
        var meeting = Spawn("meeting", () => IntroducePeriodicallyAsync(Nodes.Count, i => Nodes[i].Network));
        var watch = Spawn("watch", WatchAsync);
        Task[] joining = [.. _nodes.Select(node => Spawn("joining", () => JoinAsync(node)))];
        _faults = new CollectionsFaults(this);
        Task[] faults = [.. Plan.Faults.Select(fault => Spawn(fault.ToString(), () => _faults.RunAsync(fault)))];
        await Task.WhenAll([.. faults, .. joining]);
        await DelayAsync(Plan.FaultsEnd - Now);
        Transports.Links.Heal();
        Transports.Links.Default = Links(Plan.MaxLatency, 0);
        IsQuiet = true;
        Record(0, "quiet");

        await ConvergeAsync();
        Ledger.BeginHistory(Members.First());
        AreWritersPaused = false;
        var before = Ledger.Acknowledged;
        await AddNewMembersAsync();
        await UntilAsync(
            () => Ledger.Acknowledged >= before + (2 * FewestWrites), ConvergenceSeconds, "progress", "writers write");
        await ConvergeAsync();
        Ledger.Check();
        Record(0, "acknowledged", Ledger.Acknowledged);
        Record(0, "judged", Ledger.CheckedWrites);
        if (Ledger.CheckedWrites < FewestWrites)
            Fail("too-quiet", $"of {Ledger.Acknowledged} writes {Ledger.CheckedWrites} were judged");

        IsStopping = true;
        await ExpectAsync(meeting, 20, "RE-4", "the last sync has ended");
        _isChecked = true;
        await watch;
        foreach (var node in _nodes)
            await node.StopAsync();
        await CheckNothingIsLeftAsync();
    }

    /// <summary>Pauses the writers, and waits until all members are online and have the same state.</summary>
    private async Task ConvergeAsync()
    {
        AreWritersPaused = true;
        var since = TimeSpan.MaxValue;
        await UntilAsync(
            () =>
            {
                since = !AreEqual() ? TimeSpan.MaxValue : since == TimeSpan.MaxValue ? Now : since;
                return since < Now - TimeSpan.FromSeconds(2);
            },
            ConvergenceSeconds, "convergence", "all members are online and show the same");
    }

    private bool AreEqual()
    {
        CollectionNode[] members = [.. Members];
        var first = new Observation("", members[0].Handle!.State, Plan.Subject.Capture(members[0].Handle!)); // members have a handle
        return Array.TrueForAll(members, m => m.Handle!.When.Online().IsMet && !m.IsMerging && m.Handle.State.Revision == first.State.Revision) // as above
            && Array.TrueForAll(members, m => first.IsSame(m.Handle!.State)); // as above
    }

    /// <summary>Adds new nodes, which must catch up while writes continue and other nodes fail.</summary>
    private async Task AddNewMembersAsync()
    {
        var mayLead = !Plan.IsMajority && Plan.Roles.All(static r => r == MemberRole.Writer);
        CollectionNode[] early = [.. _nodes];
        var revision = Members.First().Handle!.State.Revision; // members have a handle
        _ = Spawn("large writes", WriteLargeBatchesAsync);
        for (var i = 1 + _random.NextBelow(2); i > 0; i--)
        {
            var late = new CollectionNode(this, _nodes.Count, mayLead ? MemberRole.Writer : MemberRole.Reader);
            await late.StartAsync();
            await Task.WhenAll(early.Select(node => SyncAsync(late.Network, node.Network)));
            late.Open();
            _nodes.Add(late);
            await DelayAsync(Plan.MaxLatency * (4 + _random.NextBelow(8)));
        }

        await DelayAsync(TimeSpan.FromMilliseconds(_random.NextBelow(800)));
        await DisturbAsync(early, _nodes[^1]);
        foreach (var late in _nodes.Skip(early.Length))
        {
            await UntilAsync(
                () => late.Handle!.When.Online().IsMet && late.Handle.State.Revision >= revision, // it stays open
                ConvergenceSeconds, "sync-completes", $"{late} has all that others had when it came, up to {revision}");
        }
    }

    /// <summary>Writes more than some members can buffer while they catch up.</summary>
    private async Task WriteLargeBatchesAsync()
    {
        var writer = _nodes.First(static n => n.Writer is not null).Writer!; // by the condition
        for (var i = _random.NextBelow(6); i > 0; i--)
        {
            await writer.WriteLargeBatchAsync();
            await DelayAsync(Plan.MaxLatency * 2);
        }
    }

    private async Task DisturbAsync(CollectionNode[] early, CollectionNode late)
    {
        var source = early[_random.NextBelow(early.Length)];
        var isNeeded = !Array.Exists(early, n => n != source && n.Role == MemberRole.Writer);
        switch (_random.NextBelow(3))
        {
            case 0 when !isNeeded && _faults!.TryLose(source): // created in RunAsync
                await source.StopAsync(crash: _random.NextBelow(2) == 0);
                break;
            case 1 when Plan.Budget > 0 && _faults!.TryLose(early[0]): // as above
                // One voter misses writes during a partition, and then another voter that has them crashes.
                await _faults.IsolateAsync(early[1], TimeSpan.FromSeconds(7));
                await early[0].StopAsync(crash: true);
                break;
            default:
                late.BreakBonds(source);
                source.BreakBonds(late);
                break;
        }
    }

    private async Task JoinAsync(CollectionNode node)
    {
        await DelayAsync(Plan.JoinsAt[node.Index]);
        while (node.Network is null || node.IsBusy)
            await DelayAsync(PollInterval);
        node.Open();
    }

    private async Task WatchAsync()
    {
        while (!_isChecked)
        {
            await DelayAsync(PollInterval);
            foreach (var node in _nodes.ToArray())
                Ledger.Observe(node);
        }
    }
}
