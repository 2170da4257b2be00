using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Simulation.Groups;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections;

/// <summary>
/// The parameters of a run, drawn from the seed's random stream <c>plan</c>: the kind of collection, the members' roles, the snapshot batch
/// sizes, and the faults, which are those of the world <c>groups</c>.
/// </summary>
internal sealed class CollectionsPlan
{
    private static readonly FaultKind[] Kinds =
    [
        FaultKind.Crash, FaultKind.Leave, FaultKind.Withdrawal, FaultKind.Partition, FaultKind.OneWay,
        FaultKind.ConnectionLost, FaultKind.Pause, FaultKind.LatencyTail,
    ];

    private const int BootstrapVoters = 4;

    private readonly SimulationRandom _random;
    private readonly SnapshotSyncOptions _sync;
    private readonly CollectionsVariant _variant;

    /// <param name="random">The source of all choices.</param>
    /// <param name="variant">The variant of the world.</param>
    public CollectionsPlan(SimulationRandom random, CollectionsVariant variant)
    {
        _variant = variant;
        _random = random;
        Nodes = 3 + Below(3);
        Voters = (Chance(0.35) && !HasDisks) || IsMixed ? 0 : Pick(1, 2, 3, 3, 3, 5) is var most && most > Nodes ? Nodes : most;
        var hasReaders = IsMajority || Chance(0.5);
        Roles = [.. Enumerable.Range(0, Nodes).Select(i =>
            i < Math.Max(Voters, 1) || !hasReaders ? MemberRole.Writer
            : Below(3) == 0 ? MemberRole.Visitor : MemberRole.Reader)];
        JoinsAt = [.. Enumerable.Range(0, Nodes).Select(i => i < Voters || Chance(0.5) ? TimeSpan.Zero : Duration(0, 25_000))];
        Size = Pick(0, 10, 300, 300, 2500);
        do
        {
            (Kind, Subject) = DrawSubject();
        }
        while (IsMixed && Subject is QueueSubject { IsBounded: true });

        // Large writes add to the size, so a snapshot transfer in smaller batches would take minutes.
        var batch = Pick(Math.Max(30, Size / 30), Math.Max(30, Size / 5), 2000);
        _sync = new SnapshotSyncOptions
        {
            FetchBatchSize = batch,
            SnapshotTtl = Duration(2000, 10_000),
            SnapshotRequestTimeout = Duration(2000, 15_000),
            FetchTimeout = Duration(1000, 5000),
            ChunkSoftLimitBytes = Chance(0.5) ? Math.Max(150, Size / 4) : 1024 * 1024,
            OutstandingPerSource = Pick(1, 2, 4, 32),
            MaxBufferedBytes = Chance(0.5) ? Pick(3000, 10_000) : 64L * 1024 * 1024,
            RetainedWrites = Chance(0.6) ? Pick(1, 3, 30) : 100_000,
            MaxRetainedSnapshots = Chance(0.3) && !IsMixed ? 1 + Below(2) : 32, // a Rust-compatible member is not notified of an evicted snapshot
        };
        MaxLatency = Duration(1, 50);
        Loss = Chance(0.6) ? 0 : Below(30) / 1000.0;
        StreamWindow = Chance(0.3) ? 10_000 : 1_250_000;
        MaxChunkBytes = Chance(0.3) ? 500 : 65_536;
        Pause = Duration(100, 400) * (2 * Roles.Count(static r => r != MemberRole.Reader));
        FaultKind[] kinds = [.. Kinds.Where(_ => Chance(0.4))];
        Faults = kinds.Length == 0 ? [] : [.. Enumerable.Range(0, Below(7)).Select(_ => GroupFault.Draw(random, kinds, Nodes))];
        if (variant == CollectionsVariant.Founding)
        {
            (Nodes, Voters) = (BootstrapVoters, BootstrapVoters);
            Roles = [.. Enumerable.Repeat(MemberRole.Writer, Nodes)];
            JoinsAt = [.. Enumerable.Repeat(TimeSpan.Zero, Nodes)];
            Faults = [.. Enumerable.Range(0, 4 + Below(4)).Select(_ => DrawEarlyFault())];
        }

        if (HasDisks)
            Faults = [.. Faults, .. GroupFault.DrawBlackouts(random, Nodes)];
        FaultsEnd = TimeSpan.FromSeconds(12);
        foreach (var fault in Faults)
            FaultsEnd = fault.At + fault.Duration > FaultsEnd ? fault.At + fault.Duration : FaultsEnd;
    }

    public int Nodes { get; }

    /// <summary>The number of voters, or 0 for <see cref="Safety.Available"/>.</summary>
    public int Voters { get; }

    public bool IsMajority => Voters > 0;

    /// <summary>Whether half of the members behave like Rust nodes.</summary>
    public bool IsMixed => _variant == CollectionsVariant.Plain;

    /// <summary>Whether all have a data directory.</summary>
    public bool HasDisks => _variant == CollectionsVariant.Disks;

    /// <summary>How many voters may be lost without replacement.</summary>
    public int Budget => Voters - ((Voters / 2) + 1);

    public IReadOnlyList<MemberRole> Roles { get; }

    /// <summary>When each node opens the collection first.</summary>
    public IReadOnlyList<TimeSpan> JoinsAt { get; }

    /// <summary>Items that are written at the beginning.</summary>
    public int Size { get; }

    public string Kind { get; }

    public Subject Subject { get; }

    public TimeSpan MaxLatency { get; }

    public double Loss { get; }

    public int StreamWindow { get; }

    public int MaxChunkBytes { get; }

    /// <summary>The longest pause of a writer between two writes.</summary>
    public TimeSpan Pause { get; }

    public IReadOnlyList<GroupFault> Faults { get; }

    /// <summary>When the last fault is over.</summary>
    public TimeSpan FaultsEnd { get; }

    /// <summary>The settings of a member.</summary>
    public CollectionOptions OptionsOf(int node, MemberRole role) => new()
    {
        Sync = _sync,
        Safety = IsMajority ? Safety.Majority(Voters) : Safety.Available,
        Preference = role == MemberRole.Visitor ? LeadershipPreference.Observer : LeadershipPreference.Normal,
        DisablesExtensions = IsMixed && node % 2 == 1,
    };

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Kind} of {Size}, {(IsMajority ? $"majority of {Voters}" : "available")}, members "
        + string.Join(' ', Roles.Select((role, i) => $"n{i}:{role}+{JoinsAt[i].TotalSeconds:0}s"))
        + $", latency {MaxLatency.TotalMilliseconds:0} ms, loss {Loss:0.000}, window {StreamWindow}, chunks {MaxChunkBytes}, "
        + $"pause {Pause.TotalMilliseconds:0} ms, {_sync}; faults {string.Join("; ", Faults)}";

    /// <summary>
    /// Draws a fault that lasts about as long as an election, and overlaps the first election, right after the members connect.
    /// </summary>
    private GroupFault DrawEarlyFault() => new(
        Chance(0.5) ? MaxLatency * (6 + Below(12)) : Duration(500, 6000), Chance(0.5) ? FaultKind.Pause : FaultKind.Partition, Below(Nodes),
        1 + Below((1 << Nodes) - 2), Duration(200, 4000));

    private (string Name, Subject Subject) DrawSubject()
    {
        var keys = Pick(3, 20, 400);
        switch (Below(8))
        {
            case 0 or 1:
                return ("map", new MapSubject(keys));
            case 2 or 3:
                return ("vec", new VecSubject());
            case 4:
                return ("set", new SetSubject(keys));
            case 5 when Below(4) == 0:
                return ("once", new OnceSubject());
            case 5:
                return ("register", new ValueSubject(isCell: Chance(0.5)));
            case 6:
                var capacity = 1 + Below(50);
                return ($"queue for {capacity}", new QueueSubject(keys, capacity));
            default:
                return ("queue", new QueueSubject(keys, int.MaxValue));
        }
    }

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private T Pick<T>(params ReadOnlySpan<T> values) => values[Below(values.Length)];

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}
