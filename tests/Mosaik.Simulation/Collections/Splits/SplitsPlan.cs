using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>Everything that is decided before a run: the kind of collection, the members, the partitions and the crashes.</summary>
internal sealed class SplitsPlan
{
    public static readonly TimeSpan FirstSplit = TimeSpan.FromSeconds(12);

    /// <summary>How long writers are busy before and after each change of the network.</summary>
    public static readonly TimeSpan BusyTime = TimeSpan.FromMilliseconds(700);

    // All members write the keys below this number, and each member has a range of this size for itself.
    private const int KeyRange = 100;

    private readonly SimulationRandom _random;

    public SplitsPlan(SimulationRandom random)
    {
        _random = random;

        // The cost of a run grows with the square of its members.
        Nodes = Chance(0.75) ? 3 + Below(2) : Chance(0.75) ? 5 : 6;
        Subject = Below(9) switch
        {
            < 3 => new MapSubject(0),
            3 => new SetSubject(0),
            4 or 5 => new VecSubject(),
            6 => new QueueSubject(0, int.MaxValue),
            7 => new ValueSubject(isCell: Chance(0.5)),
            _ => Chance(0.5) ? new OnceSubject() : new SetSubject(0),
        };
        Reader = Chance(0.3) ? 1 : -1;
        Newcomer = Chance(0.25) ? Nodes - 1 : -1;
        Splits = [.. Enumerable.Range(0, Chance(0.5) ? 1 : 2 + Below(2)).Select(DrawSplit)];

        // The oracle of mixed groups covers a single partition without crashes.
        var sides = Splits[0].Sides;
        HasRustSide = Splits is [{ Late: < 0 }] && Newcomer < 0 && sides.Max() == 1 && Chance(0.4);
        Rust = HasRustSide ? [.. Enumerable.Range(0, Nodes).Where(i => sides[i] == 0)]
            : Splits.Count == 1 && Chance(0.25) ? [.. Enumerable.Range(1, 1 + Below(2))]
            : [];
        HasDisks = Rust.Count == 0 && Chance(0.3);
        Crash = Rust.Count == 0 && Chance(HasDisks ? 0.9 : 0.3) ? DrawCrash() : null;
        OutgrowsTheLog = Splits.Count == 1 && Chance(0.3);
        SharesKeys = Rust.Count == 0 && Chance(0.8);
        MaxLatency = Duration(1, 50);
        Pause = Duration(300, 600) * Nodes;
        SlowestFlush = Chance(0.6) ? 2 : 40;
    }

    public int Nodes { get; }

    public Subject Subject { get; }

    public bool HasOneValue => Subject is ValueSubject or OnceSubject;

    /// <summary>The member that only reads, or -1.</summary>
    public int Reader { get; }

    /// <summary>The members that behave like Rust nodes.</summary>
    public IReadOnlyList<int> Rust { get; }

    /// <summary>Whether the partition separates the Rust members from all others.</summary>
    public bool HasRustSide { get; }

    /// <summary>The member that bootstraps alone and finds the others when the first partition heals, or -1.</summary>
    public int Newcomer { get; }

    public IReadOnlyList<Split> Splits { get; }

    public bool HasDisks { get; }

    /// <summary>The longest disk operation, in milliseconds. A fast disk could save a snapshot within the duration of a merge.</summary>
    public int SlowestFlush { get; }

    public Crash? Crash { get; }

    /// <summary>Whether members retain fewer entries than they write during a partition.</summary>
    public bool OutgrowsTheLog { get; }

    /// <summary>Whether some keys have several writers.</summary>
    public bool SharesKeys { get; }

    public TimeSpan MaxLatency { get; }

    /// <summary>The longest pause of a writer between two writes.</summary>
    public TimeSpan Pause { get; }

    public CollectionOptions OptionsOf(int node) => new()
    {
        Sync = new SnapshotSyncOptions { RetainedWrites = OutgrowsTheLog ? 60 : 100_000 },
        DisablesExtensions = Rust.Contains(node),
    };

    public bool IsWriter(int node) => HasOneValue && !SharesKeys ? node == Math.Max(Newcomer, 0) : node != Reader;

    public bool HasOneWriter(ulong key) => !SharesKeys || key >= KeyRange;

    public ulong DrawKey(int node, SimulationRandom random) => HasOneValue ? 0
        : SharesKeys && random.NextBelow(3) > 0 ? (ulong)random.NextBelow(6)
        : (ulong)(((node + 1) * KeyRange) + random.NextBelow(SharesKeys ? 2 : 4));

    /// <summary>The command of a write that can find its value already in the state; null for other writes, whose values are unique.</summary>
    public byte[]? RepeatableCommand(ulong key, ulong value) => (Subject, value) switch
    {
        (MapSubject, CausalModel.Absent) => MapCommands<ulong, ulong>.EncodeRemove(key),
        (QueueSubject, CausalModel.Absent) => QueueCommands<ulong, ulong, ulong>.EncodeRemove(key),
        (ValueSubject, CausalModel.Absent) => RegisterCommands<ulong>.EncodeClear(default),
        (SetSubject, CausalModel.Absent) => SetCommands<ulong>.EncodeRemove(key),
        (SetSubject, _) => SetCommands<ulong>.EncodeAdd(key),
        _ => null,
    };

    /// <summary>Converts items to the keys and values of the <see cref="CausalModel"/>.</summary>
    public List<KeyValuePair<ulong, ulong>> Decode(Tree<StoredItem> items)
    {
        var pairs = new List<KeyValuePair<ulong, ulong>>(items.Count);
        foreach (var item in items.GetRange(0, items.Count))
        {
            pairs.Add(Subject switch
            {
                MapSubject => new(Number(item, 0), Number(item, 1)),
                QueueSubject => new(Number(item, 1), Number(item, 2)),
                SetSubject or VecSubject => new(Number(item, 0), 1),
                _ => new(0, Number(item, 0)),
            });
        }

        return pairs;
    }

    public override string ToString() =>
        $"{Subject.GetType().Name}, {Nodes} nodes, reader {Reader}, Rust [{string.Join(' ', Rust)}], newcomer {Newcomer}, disks {HasDisks}, "
        + $"short log {OutgrowsTheLog}, latency {MaxLatency.TotalMilliseconds:0} ms; {string.Join("; ", Splits)}";

    private static ulong Number(StoredItem item, int part) =>
        new PostcardReader(item.GetPart(part)).TryReadUInt64(out var number) ? number : throw new InvalidDataException("An item is not a number.");

    private Split DrawSplit(int number)
    {
        var count = Chance(0.3) ? 3 : 2;
        var (one, other) = (Below(Nodes), Below(Nodes - 1));
        int[] sides = [.. Enumerable.Range(0, Nodes).Select(i => i == one ? 0 : i == (one + 1 + other) % Nodes ? 1 : Below(count))];
        if (number == 0 && Newcomer >= 0)
            sides[Newcomer] = count;
        return new Split(
            sides, Duration(9000, Chance(0.3) ? 25_000 : 14_000), Chance(0.3) ? Below(Nodes) : -1, Duration(3000, 16_000),
            Chance(0.6) ? Duration(200, 4000) : Duration(4000, 14_000), InterruptsMerge: Chance(0.4));
    }

    private Crash DrawCrash()
    {
        var split = Splits[Below(Splits.Count)];
        var victim = Below(Nodes);
        int[] victims = HasDisks && Chance(0.5) ? [.. Enumerable.Range(0, Nodes).Where(i => split.Sides[i] == split.Sides[victim])] : [victim];
        return new Crash(split, victims, IsDuringMerge: Chance(0.6), HasDisks || Chance(0.4) ? Duration(100, 6000) : null);
    }

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}

/// <summary>One network partition.</summary>
/// <param name="Sides">The side of each node.</param>
/// <param name="Duration">How long the partition lasts.</param>
/// <param name="Late">The node that is isolated when the others reconnect, or -1.</param>
/// <param name="Delay">How long that node is isolated.</param>
/// <param name="Rest">The time until the next partition.</param>
/// <param name="InterruptsMerge">Whether the next partition starts earlier, as soon as a member is merging.</param>
internal sealed record Split(int[] Sides, TimeSpan Duration, int Late, TimeSpan Delay, TimeSpan Rest, bool InterruptsMerge)
{
    public override string ToString() =>
        $"{string.Concat(Sides)} for {Duration.TotalSeconds:0.0} s{(Late < 0 ? "" : $", n{Late} {Delay.TotalSeconds:0.0} s more")}";
}

/// <summary>The crash of one member, or of a whole side.</summary>
/// <param name="Split">The partition at whose end the members crash.</param>
/// <param name="Victims">The members.</param>
/// <param name="IsDuringMerge">Whether they crash after the partition has healed, rather than before.</param>
/// <param name="Downtime">The time until they restart; null if they do not.</param>
internal sealed record Crash(Split Split, int[] Victims, bool IsDuringMerge, TimeSpan? Downtime);
