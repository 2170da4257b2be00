using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Keeps a node's writes of one row in the order of their calls. Such writes can wait in two lanes: the table's own lane, and lane 0 for
/// transactions across tables. Each lane is first in, first out, so a call waits only for the last overlapping call of the other lane.
/// A range removal overlaps its whole table.
/// </summary>
internal sealed class WriteOrder
{
    private readonly Dictionary<ulong, (Writers Own, Writers Shared)> _tables = [];

    public Place Add(Proposal proposal, ulong lane)
    {
        var place = new Place(lane);
        foreach (var write in proposal.Writes)
        {
            if (write.Kind == WriteKind.Enqueue)
                continue;
            var (same, other) = GetWriters(write, lane);
            same.Last = place;
            if (write.Kind == WriteKind.RemoveRange)
            {
                same.LastRange = place;
                place.Follow(other.Last);
                continue;
            }

            same.LastByRow[write.SortKey] = place;
            place.Follow(other.LastRange);
            place.Follow(other.LastByRow.GetValueOrDefault(write.SortKey));
        }

        return place;
    }

    /// <summary>Records that a call has left its lane, because the call was sent or has failed.</summary>
    public void Remove(Proposal proposal, Place? place)
    {
        if (place is not { IsWaiting: true })
            return;
        place.Leave();
        foreach (var write in proposal.Writes)
        {
            if (write.Kind != WriteKind.Enqueue && GetWriters(write, place.Lane).Same.LastByRow is var rows && rows.Remove(write.SortKey, out var last) && last != place)
                rows[write.SortKey] = last;
        }
    }

    private (Writers Same, Writers Other) GetWriters(RowWrite write, ulong lane)
    {
        var id = WireKey.ReadId(write.SortKey);
        if (!_tables.TryGetValue(id, out var table))
            _tables[id] = table = (new(), new());
        return lane == 0 ? (table.Shared, table.Own) : (table.Own, table.Shared);
    }

    /// <summary>A call's place in its lane. A call follows only earlier calls, so the oldest call is never blocked.</summary>
    internal sealed class Place(ulong lane)
    {
        private Stack<Place>? _predecessors;

        public ulong Lane => lane;

        public bool IsWaiting { get; private set; } = true;

        public bool IsBlocked()
        {
            while (_predecessors is { Count: > 0 } && !_predecessors.Peek().IsWaiting)
                _predecessors.Pop();
            return _predecessors is { Count: > 0 };
        }

        public void Follow(Place? earlier)
        {
            if (earlier is { IsWaiting: true })
                (_predecessors ??= []).Push(earlier);
        }

        public void Leave() => (IsWaiting, _predecessors) = (false, null);
    }

    private sealed class Writers
    {
        public Dictionary<byte[], Place> LastByRow { get; } = new(EncodedKeyComparer.Instance);

        public Place? Last { get; set; }

        public Place? LastRange { get; set; }
    }
}
