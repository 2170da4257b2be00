using Mosaik.Primitives;

namespace Mosaik.Diagnostics;

/// <summary>A bounded log of a node's recent events, read by monitoring clients. Thread-safe.</summary>
/// <remarks>
/// Redundant events are dropped. When the log is full and more than half of its events are routine, such as joins, routine events are
/// evicted first. A burst of routine events therefore cannot evict all problem events.
/// </remarks>
internal sealed class NodeEventLog
{
    public const int Capacity = 200;

    private const int MaxTransientDepartures = 32;
    private const int TransientFlag = 1; // stored in the general-purpose Number field of a Left event

    /// <summary>A peer that leaves within this time after joining is considered transient. CLI commands are a typical example.</summary>
    private static readonly TimeSpan MaxTransientLifetime = TimeSpan.FromSeconds(15);

    /// <summary>The minimum interval between events for the same ongoing problem.</summary>
    private static readonly TimeSpan RepeatInterval = TimeSpan.FromSeconds(50);

    private readonly Lock _lock = new();
    private readonly List<NodeEvent> _events = [];
    private ulong _lastSequence;

    /// <summary>Whether an event is routine, and is therefore evicted first.</summary>
    public static bool IsRoutine(NodeEvent item) => item.Kind is NodeEventKind.Joined or NodeEventKind.Left or NodeEventKind.NewLeader;

    public static bool IsTransientDeparture(NodeEvent item) => item is { Kind: NodeEventKind.Left, Number: TransientFlag };

    /// <summary>Records an event. The caller must set <see cref="NodeEvent.At"/>.</summary>
    public void Add(NodeEvent item)
    {
        lock (_lock)
        {
            // This check needs the join event. Without it, the departure of a restarted peer would seem to repeat its previous departure.
            if (!ShouldRecord(item))
                return;
            if (item.Kind == NodeEventKind.Left && FindLastRelated(item, IsLivenessEvent) is { Kind: NodeEventKind.Joined } joinEvent
                && item.At - joinEvent.At < MaxTransientLifetime)
            {
                // For a transient peer, drop the join event but keep the leave event, flagged as transient. Without the leave event, a
                // monitoring client that missed the peer's leave notification would report a crash.
                _events.Remove(joinEvent);
                if (_events.Count(IsTransientDeparture) >= MaxTransientDepartures)
                    _events.RemoveAt(_events.FindIndex(IsTransientDeparture));
                item = item with { Number = TransientFlag };
            }

            if (_events.Count == Capacity)
                _events.RemoveAt(_events.Count(IsRoutine) > Capacity / 2 ? _events.FindIndex(IsRoutine) : 0);
            _events.Add(item with { Sequence = ++_lastSequence });
        }
    }

    /// <summary>Returns the events after a sequence number, oldest first.</summary>
    public IReadOnlyList<NodeEvent> GetEventsAfter(ulong sequence)
    {
        lock (_lock)
            return sequence >= _lastSequence ? [] : [.. _events.Where(item => item.Sequence > sequence)];
    }

    /// <summary>Whether a peer has announced its shutdown, and has not been seen since.</summary>
    public bool HasLeft(PeerId peer)
    {
        lock (_lock)
            return _events.FindLast(item => IsLivenessEvent(item.Kind) && item.Peer == peer)?.Kind == NodeEventKind.Left;
    }

    // Joined, Left, Forgotten (the peer expired), Silent (it stopped responding) or Back (it responds again).
    private static bool IsLivenessEvent(NodeEventKind kind) => kind <= NodeEventKind.Back;

    private static bool IsPathEvent(NodeEventKind kind) => kind is NodeEventKind.Relayed or NodeEventKind.Direct;

    /// <summary>Liveness and path events are recorded only if they change the peer's state. Ongoing problems are rate limited.</summary>
    private bool ShouldRecord(NodeEvent item) => item.Kind switch
    {
        NodeEventKind.Left or NodeEventKind.Forgotten => FindLastRelated(item, IsLivenessEvent)?.Kind != NodeEventKind.Left,
        NodeEventKind.Silent => FindLastRelated(item, IsLivenessEvent)?.Kind is null or NodeEventKind.Joined or NodeEventKind.Back,
        NodeEventKind.Back => FindLastRelated(item, IsLivenessEvent)?.Kind is NodeEventKind.Silent or NodeEventKind.Forgotten,
        NodeEventKind.Relayed => FindLastRelated(item, IsPathEvent)?.Kind != NodeEventKind.Relayed,
        NodeEventKind.Direct => FindLastRelated(item, IsPathEvent)?.Kind == NodeEventKind.Relayed,
        NodeEventKind.NoQuorum or NodeEventKind.TooSlow or NodeEventKind.Undecodable or NodeEventKind.ClocksDiffer or NodeEventKind.OtherNetwork =>
            FindLastRelated(item, kind => kind == item.Kind) is not { } lastEvent || item.At - lastEvent.At >= RepeatInterval,
        _ => true,
    };

    /// <summary>Returns the last event of a matching kind about the same peer and subject, such as a group.</summary>
    private NodeEvent? FindLastRelated(NodeEvent item, Func<NodeEventKind, bool> isKind) =>
        _events.FindLast(candidate => isKind(candidate.Kind) && candidate.Peer == item.Peer && candidate.Subject == item.Subject);
}
