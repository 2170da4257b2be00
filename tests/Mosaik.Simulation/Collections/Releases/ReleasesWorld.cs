using System.Net;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Collections.Releases;

/// <summary>One run: three replicas of a map restart with other releases of its value type, while clients update it and faults occur.</summary>
internal sealed class ReleasesWorld : NodeWorld
{
    public const int Replicas = 3;
    public const string Refusal = "an incompatible release is refused";

    private const string Recovery = "compatible releases recover";
    private const int Suspended = 4201, PeerRefused = 4270;

    /// <summary>After this time, what a replica has applied is on its disk.</summary>
    public static readonly TimeSpan FlushTime = TimeSpan.FromMilliseconds(300);

    private readonly RandomSource _script;
    private readonly Node[] _replicas;
    private readonly Node _extra;
    private Task _partition = Task.CompletedTask;
    private bool _hasRunIncompatible;
    private int _lastEvent;

    public ReleasesWorld(ulong seed, RunOptions options)
        : base(seed, options)
    {
        _script = RandomOf("script");
        IsJson = _script.OneIn(3);
        Ledger = new Ledger(this);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(_script.Pick(2, 10, 40)), 0);
        var slowestFlush = _script.Pick(2, 10, 40);
        _replicas = [.. Enumerable.Range(0, Replicas).Select(i => new Node(this, i, slowestFlush))];
        _extra = new Node(this, Replicas, slowestFlush);
    }

    public bool IsJson { get; }

    public Ledger Ledger { get; }

    /// <summary>Whether <see cref="Release.Reusing"/> has become incompatible.</summary>
    private bool HasStoredNotes => _replicas.Any(static node => node.KnowsNotes);

    private IEnumerable<Node> Nodes => _replicas.Append(_extra);

    /// <summary>The addresses that the service's DNS name resolves to.</summary>
    public IPAddress[] Addresses() => [.. Nodes.Where(node => node != _extra || node.Process is not null).Select(static node => node.Address)];

    /// <summary>Reports a violation together with the state of all nodes.</summary>
    public void FailWithState(string invariant, string detail)
    {
        if (Violation is null)
            Fail(invariant, $"{detail}. {Describe()}");
    }

    public override void OnEvent(string node, int id) => _lastEvent = id;

    public override void OnError(string node, string message, Exception? exception)
    {
        var isPlanned = NodeDisk.IsCausedByCrash(exception) || (_lastEvent == PeerRefused && _hasRunIncompatible)
            || (_lastEvent == Suspended && Nodes.Where((_, i) => NameOf(i) == node).Single().IsIncompatible);
        if (!isPlanned)
            base.OnError(node, message, exception);
    }

    protected override string Describe() => $"{(IsJson ? "JSON" : "Postcard")}; {string.Join("; ", Nodes)}";

    protected override async Task RunAsync()
    {
        _ = Spawn("the oracle", InspectAsync);
        var isMixed = _script.OneIn(2);
        foreach (var node in _replicas)
            await node.StartAsync(isMixed ? AnyCompatible() : Release.Old);

        // An empty directory protects nothing, so the faults begin when every disk has a value.
        await UntilAsync(() => _replicas.All(static node => node.Process?.Map.Handle.Count > 0), 30, Recovery, "the first value is replicated");
        await DelayAsync(FlushTime);
        for (var steps = 1 + _script.NextBelow(3); steps > 0; steps--)
        {
            if (_partition.IsCompleted && _script.OneIn(4))
                _partition = Spawn("a partition", PartitionAsync);
            await StepAsync();
            await DelayAsync(_script.Milliseconds(0, _script.Pick(200, 1200)));
        }

        await _partition;
        await SettleAsync();
        IsStopping = true;
    }

    private async Task InspectAsync()
    {
        while (!IsStopping)
        {
            foreach (var node in Nodes)
                node.Inspect();
            await DelayAsync(TimeSpan.FromMilliseconds(40));
        }
    }

    private Task StepAsync()
    {
        var node = _script.Pick(_replicas);
        var other = node.Process?.Release == Release.Old ? Release.New : Release.Old;
        return _script.NextBelow(16) switch
        {
            0 => RestartAllAsync(other),
            1 => AddIncompatibleNodeAsync(),
            2 or 3 => TryIncompatibleAsync(node),
            4 => Task.WhenAll(_replicas.Select(TryIncompatibleAsync)),
            5 when !IsJson => ReuseAfterRollbackAsync(),
            _ => RestartAsync(node, _script.OneIn(5) ? AnyCompatible() : other),
        };
    }

    private Release AnyCompatible() => _script.Pick(Release.Old, Release.New);

    private Release AnyIncompatible(bool mayReuse)
    {
        Faults.Count(FaultKind.IncompatibleRelease);
        _hasRunIncompatible = true;
        return IsJson ? Release.OtherFormat
            : mayReuse && !_script.OneIn(3) ? Release.Reusing
            : _script.Pick(Release.Reordered, Release.Reordered, Release.OtherFormat);
    }

    private async Task RestartAsync(Node node, Release release)
    {
        if (node.Process is { IsCompatible: true } process && process.Release != release && release is Release.Old or Release.New)
            Faults.Count(release == Release.New ? FaultKind.RollingUpdate : FaultKind.Rollback);
        await node.StopAsync(crashes: _script.OneIn(2));
        await DelayAsync(_script.Milliseconds(0, _script.Pick(50, 50, 1000)));
        await node.StartAsync(release);
    }

    private Task RestartAllAsync(Release release)
    {
        Faults.Count(FaultKind.FullRestart);
        return Task.WhenAll(_replicas.Select(node => RestartAsync(node, release)));
    }

    /// <summary>Runs an incompatible release on a replica's disk, and rolls it back.</summary>
    private async Task TryIncompatibleAsync(Node node)
    {
        await RestartAsync(node, AnyIncompatible(mayReuse: HasStoredNotes));
        await ExpectRefusalAsync(node);
        await RestartAsync(node, AnyCompatible());
    }

    /// <summary>Release 2 stores notes and is rolled back while one replica is down. The next release reuses the position of the notes.</summary>
    private async Task ReuseAfterRollbackAsync()
    {
        var nodes = _script.Shuffled(_replicas);
        var (canary, absent) = (nodes[0], nodes[1]);
        await absent.StopAsync(crashes: _script.OneIn(2));
        await RestartAsync(canary, Release.New);
        await UntilAsync(() => canary.KnowsNotes, 120, Recovery, "release 2 stores a note");
        await RestartAsync(canary, Release.Old);
        await absent.StartAsync(Release.Reusing);
        _hasRunIncompatible = true;
        Faults.Count(FaultKind.IncompatibleRelease);
        await ExpectRefusalAsync(absent);
        await RestartAsync(absent, AnyCompatible());
        await TryIncompatibleAsync(canary);
    }

    /// <summary>Runs an incompatible release on an empty disk, so that only its peers can tell it about the conflict.</summary>
    private async Task AddIncompatibleNodeAsync()
    {
        await _extra.StartAsync(AnyIncompatible(mayReuse: false), hasEmptyDisk: true);
        await ExpectRefusalAsync(_extra);
        await _extra.StopAsync(crashes: _script.OneIn(2));
    }

    private async Task ExpectRefusalAsync(Node node)
    {
        var process = node.Process ?? throw new InvalidOperationException("The node is not running.");
        var cause = process.Release switch
        {
            Release.Reordered => "Account.Points is member 1",
            Release.Reusing => process.IsRefusedAtOnce ? "Account.Limit is member 5" : "",
            _ => "but this node opens it as",
        };
        await UntilAsync(
            () => process.Network.CheckReadiness() is { IsReady: false } readiness && readiness.ToString().Contains(cause, StringComparison.Ordinal),
            60, Refusal, $"{process} is unready and names the cause", TimeSpan.FromMilliseconds(100));
        await DelayAsync(_script.Milliseconds(0, process.IsRefusedAtOnce ? 500 : 1500));
    }

    private async Task PartitionAsync()
    {
        Faults.Count(FaultKind.Partition);
        var isolated = _script.NextBelow(Replicas);
        Record(isolated, "is isolated");
        Transports.Links.Partition([_replicas[isolated].Address], Nodes.Where((_, i) => i != isolated).Select(static node => node.Address));
        await DelayAsync(_script.Milliseconds(300, _script.Pick(1500, 1500, 6000)));
        Record(isolated, "is reconnected");
        Transports.Links.Heal();
    }

    /// <summary>All replicas must reach the same revision, and release 2 must find every committed version of every value there.</summary>
    private async Task SettleAsync()
    {
        IsQuiet = true;
        if (!_replicas.Any(static node => node.Process?.Release == Release.New))
            await RestartAsync(_script.Pick(_replicas), Release.New);
        Process[] processes = [.. _replicas.Select(static node => node.Process).OfType<Process>()];
        await UntilAsync(() => processes.All(static p => p.Map.Handle.When.Online().IsMet), 60, Recovery, "all replicas are online");
        var reader = processes.First(static p => p.Release == Release.New);
        await Task.WhenAll(Ledger.Keys.Select(key => Ledger.ReadCurrentAsync(reader, key)).ToList());
        await UntilAsync(() => processes.All(p => p.Map.Handle.Revision == reader.Map.Handle.Revision), 60, Recovery, "all replicas have one revision");
        foreach (var process in processes)
            Ledger.Inspect(process);
    }
}
