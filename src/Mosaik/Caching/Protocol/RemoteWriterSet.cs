using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Tracks the <i>remote writers</i>: the instances of a replicated cache on other nodes. Each writer numbers its writes, and a <i>watermark</i>
/// is such a number with its timestamp. If a writer has made 9 writes and this node has processed 7, the writer's announced watermark is 9
/// and its known watermark is 7. A node's messages carry a <i>status</i> per writer, which reports the known watermark.
/// </summary>
/// <remarks>
/// The class also keeps removed values from coming back. Suppose A removes a key, B misses the removal, and this node later drops the
/// tombstone. If B now sends its old value, nothing here shows that the value is outdated. This node therefore remembers each writer's latest
/// dropped write, and accepts an old value only from a sender that has processed all those writes.
/// </remarks>
internal sealed class RemoteWriterSet(ulong localWriterId)
{
    public const int MaxWriters = 1024;

    /// <summary>
    /// How long after a closed writer's last write its status is still included in messages. By then, every node that is not partitioned
    /// has processed its writes.
    /// </summary>
    private const long StatusRetention = TimeSpan.TicksPerHour;

    private readonly List<RemoteWriter> _writers = [];
    private readonly Dictionary<ulong, RemoteWriter> _byId = [];
    private long _highestDroppedLocalSequence;

    public IReadOnlyList<RemoteWriter> All => _writers;

    public long LatestDroppedTimestamp { get; private set; }

    public static bool IsRecent(long timestamp, long nowTimestamp) => nowTimestamp - timestamp < StatusRetention;

    public RemoteWriter? Find(ulong id) => _byId.GetValueOrDefault(id);

    /// <summary>Adds a writer. If the set is full, evicts a disconnected writer, or else the writer that has been silent the longest.</summary>
    public RemoteWriter Add(ulong id)
    {
        if (_writers.Count == MaxWriters)
            Remove(_writers.MinBy(static w => (w.LastReceivedTick ?? -1, w.AnnouncedWatermark.Timestamp))!); // the list is not empty
        var writer = new RemoteWriter(id);
        _writers.Add(writer);
        _byId.Add(id, writer);
        return writer;
    }

    // Whether all connected writers understand the message fields that early releases lack.
    public bool AllSupportExtensions => _writers.TrueForAll(static w => w.SupportsExtensions || !IsConnected(w));

    /// <summary>
    /// Disconnects the selected nodes' writers by clearing <c>LastReceivedTick</c>, and returns whether any was connected.
    /// <paramref name="hasLeft"/> means that they are known to have closed.
    /// </summary>
    public bool Disconnect(Func<PeerId, bool> isGone, bool hasLeft)
    {
        var wasAnyConnected = false;
        foreach (var writer in _writers)
        {
            if (writer is not { HasLeft: false, Node: { } node } || !isGone(node))
                continue;
            wasAnyConnected |= IsConnected(writer);
            writer.LastReceivedTick = null;
            writer.HasLeft = hasLeft;
        }

        return wasAnyConnected;
    }

    /// <summary>Removes the disconnected writers that have been inactive for so long that no message includes their status any more.</summary>
    public void Prune(long nowTimestamp)
    {
        for (var i = _writers.Count - 1; i >= 0; i--)
        {
            // An unresponsive writer may still be running. Keep it even if it never wrote, so that this node can warn about writes that the
            // writer has not acknowledged.
            var writer = _writers[i];
            var lastActiveAt = Math.Max(writer.AnnouncedWatermark.Timestamp, writer.HasLeft ? 0 : writer.LastMessageTimestamp);
            if (!IsConnected(writer) && nowTimestamp - lastActiveAt > 2 * StatusRetention)
                Remove(writer);
        }
    }

    /// <summary>Records that a write was dropped without a tombstone. Earlier writes by the same writer may have been dropped too.</summary>
    public void OnWriteDropped(CacheVersion version)
    {
        LatestDroppedTimestamp = Math.Max(LatestDroppedTimestamp, version.Timestamp);
        if (version.WriterId == localWriterId)
            _highestDroppedLocalSequence = Math.Max(_highestDroppedLocalSequence, version.Sequence);
        else if (Find(version.WriterId) is { } writer)
            writer.HighestDroppedSequence = Math.Max(writer.HighestDroppedSequence, version.Sequence);
    }

    /// <summary>
    /// Whether the sender had processed all writes that this node has dropped. If so, no dropped write can supersede a value in the
    /// message.
    /// </summary>
    public bool IsSenderUpToDate(CacheMessage message, long nowTimestamp)
    {
        if (message.GetStatusOrDefault(localWriterId).KnownWatermark.Sequence < _highestDroppedLocalSequence)
            return false;
        foreach (var writer in _writers)
        {
            // Only recently active writers are checked, because the message may have no status for the others.
            var isSender = writer.Id == message.SenderId;
            var senderWatermark = isSender ? message.WatermarkAfterWrites : message.GetStatusOrDefault(writer.Id).KnownWatermark;
            if (senderWatermark.Sequence < writer.HighestDroppedSequence && IsRecent(writer.AnnouncedWatermark.Timestamp, nowTimestamp))
                return false;
        }

        return true;
    }

    /// <summary>Adds the status of every connected or recently active writer to a message.</summary>
    public void AddStatuses(List<WriterStatus> statuses, long nowTimestamp)
    {
        foreach (var writer in _writers)
        {
            if (IsConnected(writer) || (writer.KnownWatermark.Sequence > 0 && IsRecent(writer.KnownWatermark.Timestamp, nowTimestamp)))
                statuses.Add(new WriterStatus(writer.Id, writer.KnownWatermark, IsConnected(writer)));
        }
    }

    private static bool IsConnected(RemoteWriter writer) => writer.LastReceivedTick is not null;

    private void Remove(RemoteWriter writer)
    {
        _writers.Remove(writer);
        _byId.Remove(writer.Id);
    }
}
