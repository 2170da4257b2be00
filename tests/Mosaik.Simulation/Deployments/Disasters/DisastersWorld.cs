using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Simulation.Deployments.Disasters;

/// <summary>One run: a service suffers a few disasters. It must survive the harmless ones alone, and the others with an operator's commands.</summary>
internal sealed partial class DisastersWorld : NodeWorld
{
    private const int ConflictEvent = 4300, FencedEvent = 4301;

    private static readonly TimeSpan ProbePeriod = TimeSpan.FromMilliseconds(250);

    /// <summary>A node may count a dead connection as alive until ten heartbeats have been missed.</summary>
    private static readonly TimeSpan Detection = TimeSpan.FromSeconds(7);

    /// <summary>It covers the wait for a silent peer before a bootstrap, and the replacement of a lost voter.</summary>
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(150);

    private readonly RandomSource _script;
    private readonly Operator _operator;
    private readonly List<string> _notes = [];
    private readonly List<Server> _servers = [];
    private int _created, _volumes, _writes, _lastEvent;
    private bool _isLost;

    public DisastersWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        (Plan, _script, _operator) = (new DisastersPlan(RandomOf("plan"), IsSparse), RandomOf("script"), new Operator(this));
        Ledgers = [.. _script.Shuffled(Enum.GetValues<GroupKind>()).Take(Plan.Groups).Select(kind => new Ledger(this, kind))];
        Transports.Links.Default = Links(Plan.MaxLatency, 0);
    }

    public DisastersPlan Plan { get; }

    public IReadOnlyList<Ledger> Ledgers { get; }

    /// <summary>The pods that the headless service lists.</summary>
    public IReadOnlyList<Server> Servers => _servers;

    /// <summary>Whether the headless service of a pod omits the pods on the other side of the firewall.</summary>
    public bool ListsOnlyOwnSide { get; private set; }

    /// <summary>Every node that has ever run.</summary>
    public Dictionary<PeerId, (string Name, bool HasDisk)> Processes { get; } = [];

    /// <summary>The setting with which the next process starts.</summary>
    public string? ClusterId { get; private set; }

    public IReadOnlyList<string> Notes => [Plan.ToString(), .. _notes];

    private bool IsOver => _isLost || Violation is not null;

    private int Histories => Ledgers.Sum(static ledger => ledger.Histories);

    public void FailWithState(string invariant, string detail)
    {
        if (Violation is null)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    public void Note(FaultKind kind, string operation)
    {
        Faults.Count(kind);
        _notes.Add(operation);
        Log($"OPERATION {operation}");
    }

    public void ApplyFirewall()
    {
        if (_servers.Exists(static server => server.IsIsolated))
            Transports.Links.Partition(_servers.Where(static s => s.IsIsolated).Select(static s => s.Address), _servers.Where(static s => !s.IsIsolated).Select(static s => s.Address));
    }

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        if (!NodeDisk.IsCausedByCrash(exception) && !(_lastEvent is ConflictEvent or FencedEvent && Histories > Ledgers.Count))
            FailWithState("EXCEPTION", $"{node} logs an error: {message} {exception}");
    }

    protected override string Describe() => string.Join("; ", Notes) + string.Concat(_servers.Select(static server => $"\n    {server}"));

    protected override async Task RunAsync()
    {
        _ = Spawn("the probes", ProbeAsync);
        await StartAsync(Create(Plan.Pods));
        await SettleAsync(isHarmless: true, histories: Ledgers.Count, writes: !_script.OneIn(10));
        if (Plan.SetsClusterId)
        {
            Faults.Count(FaultKind.ClusterId);
            ClusterId = _script.Pick(_servers).Network?.Groups.Context.Cluster.Id?.ToString() ?? throw new InvalidOperationException("A ready node has no cluster id.");
        }

        for (var i = 0; i < Plan.Operations && !IsOver; i++)
            await OperateAsync();
        if (!IsOver)
            await EndWithRareOperationAsync();
        IsStopping = true;
    }

    private async Task ProbeAsync()
    {
        while (!IsStopping)
        {
            Probe();
            await DelayAsync(ProbePeriod);
        }
    }

    private void Probe()
    {
        _servers.ForEach(static server => server.Probe());
        foreach (var ledger in Ledgers)
            ledger.Check();
    }

    /// <summary>Sends a write to each group of one of these pods, and waits a moment for the answers.</summary>
    private async Task WriteAsync(IEnumerable<Server> servers, int mostMilliseconds = 300)
    {
        if (servers.Where(static server => server.IsReady && !server.IsPaused).ToList() is not [_, ..] ready)
            return;
        Task[] writes = [.. _script.Pick(ready).Members.Select(member => Spawn("a client", () => member.Ledger.TryWriteAsync(member, ++_writes)))];
        await Task.WhenAny(Task.WhenAll(writes), DelayAsync(_script.Milliseconds(1, mostMilliseconds)));
        Probe();
    }

    /// <summary>Waits until the service is whole, and proves that it accepts writes.</summary>
    /// <param name="isHarmless">Whether the service must get there without an operator and without a new history.</param>
    /// <param name="histories">The value of <see cref="Histories"/> before the operation.</param>
    /// <param name="writes">Whether a client writes afterwards.</param>
    private async Task SettleAsync(bool isHarmless, int histories, bool writes = true)
    {
        var (began, inspectAt) = (Now, Now + Detection);
        var invariant = isHarmless ? "an orderly operation keeps the quorum" : "a lost quorum is regained";
        for (Probe(); !IsOver && !IsWhole(); await DelayAsync(ProbePeriod))
        {
            if (Now - began > Deadline)
                FailWithState(invariant, $"the service is not whole after {Deadline.TotalSeconds} s");
            if (isHarmless || Now < inspectAt || Ledgers.All(static ledger => ledger.IsWhole()))
                continue;
            if (await _operator.RepairAsync(_servers) && Now - began > 2 * Detection)
                AcceptLoss();
            inspectAt = Now + Detection;
        }

        if (isHarmless && Histories != histories)
            FailWithState(invariant, "a second history has been started");
        if (!IsOver && Ledgers.Any(ledger => ledger.ServesDiscarded(_operator.Discarded)))
            FailWithState("the operator's choice is carried out", "the service runs a history that was given up");
        _operator.Discarded.Clear();
        foreach (var member in IsOver || !writes ? [] : _script.Pick(_servers).Members)
        {
            if (await member.Ledger.TryWriteAsync(member, ++_writes) is { } error)
                FailWithState(invariant, $"{member} rejects a write afterwards: {error.Message}");
        }
    }

    private bool IsWhole() => _servers.TrueForAll(static server => server.IsReady) && Ledgers.All(ledger => ledger.IsWhole() && ledger.Members is var members
        && members.TrueForAll(member => member.Status.Voters.Count == Plan.Replicas && member.Status.Voters.All(voter => members.Exists(other => other.Identity == voter))
            && members.Exists(other => other.Status.IsLeader && other.Identity.PeerId == member.Status.Leader && Reaches(member, other) && Reaches(other, member))));

    // A process that has just resumed still shows its status from before the pause, although its peers may have closed their bonds.
    private static bool Reaches(Member from, Member to) => from == to || from.Driver.Bonds.Any(bond => bond.PeerId == to.Identity.PeerId);

    /// <summary>Every copy of a group is gone, so only a backup could help. The pods must not hide that.</summary>
    private void AcceptLoss()
    {
        Note(FaultKind.TotalLoss, "no pod has the data");
        if (_servers.Find(static server => server.IsReady) is { } ready)
            FailWithState("a lost quorum is named correctly", $"{ready.Name} is ready without the data");
        _isLost = true;
    }
}
