using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Collects the recent events of a whole network. Reports of the same event from several nodes are merged.</summary>
/// <param name="self">The local node.</param>
internal sealed class EventBook(PeerId self)
{
    private const int MaxWitnesses = 256;

    private static readonly TimeSpan Together = TimeSpan.FromSeconds(10);

    /// <summary>The merge window for outages is longer, because some nodes detect an outage only when their connection times out.</summary>
    private static readonly TimeSpan SilentTogether = TimeSpan.FromSeconds(40);

    private readonly List<Entry> _entries = []; // the oldest first
    private long _numbers;

    public void Add(PeerId witness, Happening item, TimeSpan at)
    {
        if (!Enum.IsDefined(item.Kind))
            return; // a kind from a later version
        if (item.Kind is HappeningKind.GroupEnded or HappeningKind.IdentityShared or HappeningKind.IdentityFree)
            item = item with { Peer = witness };
        if (_entries.FindLast(entry => IsSame(entry, item, at)) is { } same)
        {
            if (same.Witnesses.Count < MaxWitnesses && !same.Witnesses.Contains(witness))
                same.Witnesses.Add(witness);
            same.What = same.What with { Number = Math.Max(same.What.Number, item.Number), Other = same.What.Other ?? item.Other };
            return;
        }

        _entries.Insert(_entries.FindLastIndex(entry => entry.At <= at) + 1, new Entry(++_numbers, at, [witness]) { What = item });
        if (_entries.Count > Chronicle.Capacity)
            _entries.RemoveAt(_entries.Count(IsRoutine) > Chronicle.Capacity / 2 ? _entries.FindIndex(IsRoutine) : 0);
    }

    public bool Mentions(PeerId peer) => _entries.Exists(entry => entry.What.Peer == peer || entry.What.Other == peer || entry.Witnesses.Contains(peer));

    /// <summary>Returns the time of the last event of this kind about a peer.</summary>
    public TimeSpan? LastOf(HappeningKind kind, PeerId peer) => _entries.FindLast(entry => entry.What.Kind == kind && entry.What.Peer == peer)?.At;

    /// <summary>Returns the formatted events, newest first. Omits events about the local node unless the overview includes it.</summary>
    public List<EventView> Read(Picture picture, DateTimeOffset epoch)
    {
        var isShown = picture.Nodes.Any(node => node.Id == self);
        var all = _entries.Where(entry => isShown || entry.What.Peer != self).Reverse()
            .Select(entry => new EventView(entry.Number, epoch + entry.At, entry.What, [.. entry.Witnesses])).ToList();
        var (words, ends) = (new EventWords(picture, all, self), all.Where(static item => Chronicle.IsEndOfVisit(item.What)).ToLookup(static item => item.What.Peer));
        return all.ConvertAll(item => words.Tell([item]) with
        {
            IsOfVisit = item.What.Kind <= HappeningKind.Back && ends[item.What.Peer].Any(end => (end.At - item.At).Duration() < SilentTogether),
        });
    }

    /// <summary>Combines events that differ only in their group or stream.</summary>
    public List<EventView> Merge(Picture picture)
    {
        var runs = new List<List<EventView>>();
        foreach (var item in picture.Events.Reverse())
        {
            if (item.What.Subject is not null && runs.FindLast(run => IsAlike(run[0], item)) is { } alike && !alike.Exists(other => other.What.Subject == item.What.Subject))
                alike.Add(item);
            else
                runs.Add([item]);
        }

        var words = new EventWords(picture, picture.Events, self);
        return [.. runs.Select(run => run.Count == 1 ? run[0] : words.Tell(run)).Reverse()];
    }

    private static bool IsAlike(EventView first, EventView later) =>
        first.What.Kind == later.What.Kind && later.At - first.At <= Together && (first.What.Peer, first.What.Number, first.Level) == (later.What.Peer, later.What.Number, later.Level)
        && first.Why == later.Why;

    private static bool IsRoutine(Entry entry) => Chronicle.IsRoutine(entry.What);

    private bool IsSame(Entry entry, Happening item, TimeSpan at)
    {
        if (entry.What.Kind != item.Kind || entry.What.Peer != item.Peer || entry.What.Subject != item.Subject
            || (entry.At - at).Duration() > (item.Kind == HappeningKind.Silent ? SilentTogether : Together))
            return false;

        // If the opposite event occurred in between, these are two separate events.
        var undoing = item.Kind switch
        {
            HappeningKind.Silent => HappeningKind.Back,
            HappeningKind.Back => HappeningKind.Silent,
            HappeningKind.Relayed => HappeningKind.Direct,
            HappeningKind.Direct => HappeningKind.Relayed,
            HappeningKind.Joined => HappeningKind.Left,
            HappeningKind.Left => HappeningKind.Joined,
            _ => default,
        };
        return !_entries.Exists(other => other.What.Kind == undoing && other.What.Peer == item.Peer && other.At > entry.At && other.At <= at);
    }

    private sealed record Entry(long Number, TimeSpan At, List<PeerId> Witnesses)
    {
        public required Happening What { get; set; }
    }
}
