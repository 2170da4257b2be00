namespace Mosaik.Diagnostics;

/// <summary>A bounded log of a node's recent events, which watchers read. Thread-safe.</summary>
/// <remarks>Redundant events are dropped, and routine events such as joins can never evict all problem events.</remarks>
internal sealed class Chronicle
{
    public const int Capacity = 200;

    private const int MaxVisits = 32;

    /// <summary>A peer that leaves within this time of joining is transient, such as a CLI command.</summary>
    private static readonly TimeSpan Visit = TimeSpan.FromSeconds(15);

    /// <summary>The minimum interval between events for the same ongoing problem.</summary>
    private static readonly TimeSpan Repeat = TimeSpan.FromSeconds(50);

    private readonly Lock _lock = new();
    private readonly List<Happening> _kept = [];
    private ulong _serial;

    /// <summary>Whether an event is routine, and is therefore evicted first.</summary>
    public static bool IsRoutine(Happening item) => item.Kind is HappeningKind.Joined or HappeningKind.Left or HappeningKind.NewLeader;

    public static bool IsEndOfVisit(Happening item) => item is { Kind: HappeningKind.Left, Number: 1 };

    /// <summary>Records an event. The caller must have set its time.</summary>
    public void Add(Happening item)
    {
        lock (_lock)
        {
            if (item.Kind == HappeningKind.Left && LastOf(item, IsPresence) is { Kind: HappeningKind.Joined } joined && item.At - joined.At < Visit)
            {
                // Drop the join but keep the departure. Otherwise a watcher that missed the leave notification would report a crash.
                _kept.Remove(joined);
                if (_kept.Count(IsEndOfVisit) >= MaxVisits)
                    _kept.RemoveAt(_kept.FindIndex(IsEndOfVisit));
                item = item with { Number = 1 };
            }

            if (!IsNews(item))
                return;
            if (_kept.Count == Capacity)
                _kept.RemoveAt(_kept.Count(IsRoutine) > Capacity / 2 ? _kept.FindIndex(IsRoutine) : 0);
            _kept.Add(item with { Serial = ++_serial });
        }
    }

    /// <summary>Returns the events after a sequence number, oldest first.</summary>
    public IReadOnlyList<Happening> After(ulong serial)
    {
        lock (_lock)
            return serial >= _serial ? [] : [.. _kept.Where(item => item.Serial > serial)];
    }

    private static bool IsPresence(HappeningKind kind) => kind <= HappeningKind.Back;

    private static bool IsPath(HappeningKind kind) => kind is HappeningKind.Relayed or HappeningKind.Direct;

    private bool IsNews(Happening item) => item.Kind switch
    {
        HappeningKind.Left or HappeningKind.Forgotten => LastOf(item, IsPresence)?.Kind != HappeningKind.Left,
        HappeningKind.Silent => LastOf(item, IsPresence)?.Kind is null or HappeningKind.Joined or HappeningKind.Back,
        HappeningKind.Back => LastOf(item, IsPresence)?.Kind is HappeningKind.Silent or HappeningKind.Forgotten,
        HappeningKind.Relayed => LastOf(item, IsPath)?.Kind != HappeningKind.Relayed,
        HappeningKind.Direct => LastOf(item, IsPath)?.Kind == HappeningKind.Relayed,
        HappeningKind.NoQuorum or HappeningKind.TooSlow or HappeningKind.Undecodable or HappeningKind.ClocksDiffer or HappeningKind.OtherNetwork =>
            LastOf(item, kind => kind == item.Kind) is not { } last || item.At - last.At >= Repeat,
        _ => true,
    };

    private Happening? LastOf(Happening item, Func<HappeningKind, bool> isKind) =>
        _kept.FindLast(kept => isKind(kept.Kind) && kept.Peer == item.Peer && kept.Subject == item.Subject);
}
