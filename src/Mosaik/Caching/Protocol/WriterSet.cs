using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The remote writers, and the writes that this node has dropped without a tombstone. Those writes determine whether an old value is
/// accepted: a node that has missed a removal must not undo it after the tombstone is gone.
/// </summary>
/// <param name="self">This node's id as a writer.</param>
internal sealed class WriterSet(ulong self)
{
    public const int MaxWriters = 1024;

    /// <summary>
    /// How long messages report a closed writer after its last write. By then every node that is not partitioned knows its writes.
    /// </summary>
    private const long ReportDuration = TimeSpan.TicksPerHour;

    private readonly List<Writer> _all = [];
    private readonly Dictionary<ulong, Writer> _byId = [];
    private long _ownDropped;

    public IReadOnlyList<Writer> All => _all;

    /// <summary>The latest stamp of any dropped write.</summary>
    public long LatestDroppedStamp { get; private set; }

    public static bool IsRecent(long stamp, long clock) => clock - stamp < ReportDuration;

    public Writer? Find(ulong id) => _byId.GetValueOrDefault(id);

    public Writer Add(ulong id)
    {
        if (_all.Count == MaxWriters)
            Remove(_all.MinBy(static w => (w.LastReceivedAt ?? -1, w.Announced.Stamp))!); // the list is not empty
        var writer = new Writer(id);
        _all.Add(writer);
        _byId.Add(id, writer);
        return writer;
    }

    /// <summary>Whether all writers that this node receives from read extended messages.</summary>
    public bool AreAllExtended => _all.TrueForAll(static w => w.IsExtended || w.LastReceivedAt is null);

    /// <summary>Stops waiting for the writers of some nodes.</summary>
    /// <param name="isGone">Selects the nodes.</param>
    /// <param name="hasLeft">Whether those writers are known to have closed.</param>
    /// <returns>Whether this node was waiting for one of them.</returns>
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

    /// <summary>Removes the writers that no node reports any more.</summary>
    public void Prune(long clock)
    {
        for (var i = _all.Count - 1; i >= 0; i--)
        {
            // A writer that is merely silent is kept even if it never wrote, so that the writes that it misses are reported.
            if (_all[i] is { LastReceivedAt: null } writer && clock - Math.Max(writer.Announced.Stamp, writer.HasLeft ? 0 : writer.Clock) > 2 * ReportDuration)
                Remove(writer);
        }
    }

    /// <summary>Records that a write, and possibly earlier writes of its writer, was dropped without a tombstone.</summary>
    public void OnDropped(CacheVersion version)
    {
        LatestDroppedStamp = Math.Max(LatestDroppedStamp, version.Stamp);
        if (version.Writer == self)
            _ownDropped = Math.Max(_ownDropped, version.Number);
        else if (Find(version.Writer) is { } writer)
            writer.Dropped = Math.Max(writer.Dropped, version.Number);
    }

    /// <summary>Whether the sender knew all writes that this node has dropped, so that none of them supersedes the sender's values.</summary>
    public bool IsSenderUpToDate(CacheMessage message, long clock)
    {
        if (message.StatusOf(self).Known.Number < _ownDropped)
            return false;
        foreach (var writer in _all)
        {
            var known = writer.Id == message.From ? message.After : message.StatusOf(writer.Id).Known;
            if (known.Number < writer.Dropped && IsRecent(writer.Announced.Stamp, clock))
                return false;
        }

        return true;
    }

    /// <summary>Adds the status of every connected or recently active writer to a message.</summary>
    public void AddStatuses(List<WriterStatus> statuses, long clock)
    {
        foreach (var writer in _all)
        {
            if (writer.LastReceivedAt is not null || (writer.Known.Number > 0 && IsRecent(writer.Known.Stamp, clock)))
                statuses.Add(new WriterStatus(writer.Id, writer.Known, writer.LastReceivedAt is not null));
        }
    }

    private void Remove(Writer writer)
    {
        _all.Remove(writer);
        _byId.Remove(writer.Id);
    }
}
