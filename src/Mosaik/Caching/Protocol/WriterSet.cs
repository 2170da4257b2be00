using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Tracks the remote writers (the instances of the cache on other nodes). For each writer, it also tracks the latest write that this node
/// has dropped without keeping a tombstone. An old value is accepted only from a sender that has processed all those writes. Otherwise, a
/// node that missed a removal could restore the removed value after the tombstone has expired.
/// </summary>
/// <param name="self">This node's writer id.</param>
internal sealed class WriterSet(ulong self)
{
    public const int MaxWriters = 1024;

    /// <summary>
    /// How long after a closed writer's last write its status is still included in messages. By then, every node that is not partitioned
    /// has processed its writes.
    /// </summary>
    private const long ReportDuration = TimeSpan.TicksPerHour;

    private readonly List<Writer> _all = [];
    private readonly Dictionary<ulong, Writer> _byId = [];
    private long _ownDropped;

    public IReadOnlyList<Writer> All => _all;

    public long LatestDroppedTimestamp { get; private set; }

    public static bool IsRecent(long timestamp, long clock) => clock - timestamp < ReportDuration;

    public Writer? Find(ulong id) => _byId.GetValueOrDefault(id);

    public Writer Add(ulong id)
    {
        if (_all.Count == MaxWriters)
            Remove(_all.MinBy(static w => (w.LastReceivedAt ?? -1, w.Announced.Timestamp))!); // the list is not empty
        var writer = new Writer(id);
        _all.Add(writer);
        _byId.Add(id, writer);
        return writer;
    }

    public bool AreAllExtended => _all.TrueForAll(static w => w.IsExtended || w.LastReceivedAt is null);

    /// <summary>Marks the writers on the selected nodes as disconnected.</summary>
    /// <param name="isGone">Selects the nodes.</param>
    /// <param name="hasLeft">Whether those writers are known to have closed.</param>
    /// <returns>Whether any of those writers was connected until now.</returns>
    public bool Disconnect(Func<PeerId, bool> isGone, bool hasLeft)
    {
        var any = false;
        foreach (var writer in _all)
        {
            if (writer is not { HasLeft: false, Node: { } node } || !isGone(node))
                continue;
            any |= writer.LastReceivedAt is not null;
            (writer.LastReceivedAt, writer.HasLeft) = (null, hasLeft);
        }

        return any;
    }

    /// <summary>Removes the disconnected writers that have been inactive for so long that no message includes their status any more.</summary>
    public void Prune(long clock)
    {
        for (var i = _all.Count - 1; i >= 0; i--)
        {
            // An unresponsive writer may still be running. Keep it even if it never wrote, so that this node can warn about writes that the
            // writer has not acknowledged.
            if (_all[i] is { LastReceivedAt: null } writer && clock - Math.Max(writer.Announced.Timestamp, writer.HasLeft ? 0 : writer.Clock) > 2 * ReportDuration)
                Remove(writer);
        }
    }

    /// <summary>Records that a write was dropped without a tombstone. Earlier writes by the same writer may have been dropped too.</summary>
    public void OnDropped(CacheVersion version)
    {
        LatestDroppedTimestamp = Math.Max(LatestDroppedTimestamp, version.Timestamp);
        if (version.Writer == self)
            _ownDropped = Math.Max(_ownDropped, version.Number);
        else if (Find(version.Writer) is { } writer)
            writer.Dropped = Math.Max(writer.Dropped, version.Number);
    }

    /// <summary>
    /// Whether the sender had processed all writes that this node has dropped. If so, no dropped write can supersede a value in the
    /// message.
    /// </summary>
    public bool IsSenderUpToDate(CacheMessage message, long clock)
    {
        if (message.StatusOf(self).Known.Number < _ownDropped)
            return false;
        foreach (var writer in _all)
        {
            var known = writer.Id == message.From ? message.After : message.StatusOf(writer.Id).Known;
            if (known.Number < writer.Dropped && IsRecent(writer.Announced.Timestamp, clock))
                return false;
        }

        return true;
    }

    /// <summary>Adds the status of every connected or recently active writer to a message.</summary>
    public void AddStatuses(List<WriterStatus> statuses, long clock)
    {
        foreach (var writer in _all)
        {
            if (writer.LastReceivedAt is not null || (writer.Known.Number > 0 && IsRecent(writer.Known.Timestamp, clock)))
                statuses.Add(new WriterStatus(writer.Id, writer.Known, writer.LastReceivedAt is not null));
        }
    }

    private void Remove(Writer writer)
    {
        _all.Remove(writer);
        _byId.Remove(writer.Id);
    }
}
