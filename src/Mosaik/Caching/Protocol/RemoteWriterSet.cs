using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Tracks the <i>remote writers</i>: the instances of a replicated cache on other nodes. Each writer numbers its writes, and a <i>watermark</i>
/// is such a number with its timestamp. If a writer has made 9 writes and this node has processed 7, the writer's announced watermark is 9
/// and its known watermark is 7. A node's messages carry a <i>status</i> per writer, which reports the known watermark.
/// </summary>
/// <remarks>
/// <para>This class also keeps outdated values from coming back. A write is <i>dropped</i> when this node stores neither its value nor a
/// tombstone for it, for example after an eviction. The write itself is not lost, but this node can no longer compare versions with it.</para>
/// <para>Suppose A removes a key, B misses the removal, and this node evicts the tombstone. If B now sends its old value, nothing here shows
/// that the value is outdated. This node therefore remembers the number of each writer's latest dropped write, and accepts an old value only
/// from a sender that has processed all those writes.</para>
/// </remarks>
internal sealed class RemoteWriterSet(ulong localWriterId)
{
    public const int MaxWriters = 1024;

    /// <summary>
    /// How long after a disconnected writer's last write its status is still included in messages. By then, every node that is not
    /// partitioned has processed its writes.
    /// </summary>
    private const long StatusRetention = TimeSpan.TicksPerHour;

    /// <summary>How long a disconnected writer is kept: well beyond the time for which any message includes its status.</summary>
    private const long WriterRetention = 2 * StatusRetention;

    private readonly List<RemoteWriter> _writers = [];
    private readonly Dictionary<ulong, RemoteWriter> _byId = [];
    private long _highestDroppedLocalSequence;

    public List<RemoteWriter> All => _writers;

    public long LatestDroppedTimestamp { get; private set; }

    public static bool IsRecent(long timestamp, long nowTimestamp) => nowTimestamp - timestamp < StatusRetention;

    public RemoteWriter? Find(ulong id) => _byId.GetValueOrDefault(id);

    /// <summary>Adds a writer. If the set is full, evicts a disconnected writer, or else the writer whose last message is the oldest.</summary>
    public RemoteWriter Add(ulong id)
    {
        if (_writers.Count == MaxWriters)
            Remove(_writers.MinBy(static w => (w.LastReceivedTick ?? -1, w.AnnouncedWatermark.Timestamp))!); // the list is not empty
        var writer = new RemoteWriter(id);
        _writers.Add(writer);
        _byId.Add(id, writer);
        return writer;
    }

    /// <summary>Marks the writers on the selected nodes as disconnected, and returns whether any of them was connected.</summary>
    /// <remarks><paramref name="hasLeft"/> means that they are known to have closed their caches.</remarks>
    public bool Disconnect(Func<PeerId, bool> isSelectedNode, bool hasLeft)
    {
        var wasAnyConnected = false;
        foreach (var writer in _writers)
        {
            if (writer is not { HasLeft: false, Node: { } node } || !isSelectedNode(node))
                continue;
            wasAnyConnected |= IsConnected(writer);
            MarkDisconnected(writer);
            writer.HasLeft = hasLeft;
        }

        return wasAnyConnected;
    }

    /// <summary>Marks the writers on a node as gone, because the node has opened its cache again.</summary>
    public void OnRestarted(PeerId node) => Disconnect(other => other == node, hasLeft: true);

    /// <summary>Removes the disconnected writers whose <see cref="WriterRetention"/> has elapsed.</summary>
    public void Prune(long nowTimestamp)
    {
        for (var i = _writers.Count - 1; i >= 0; i--)
        {
            // The retention starts at the writer's last write. If the writer may still be running, its last message counts too, so that this
            // node can warn about writes that the writer has not acknowledged.
            var writer = _writers[i];
            var retentionStart = Math.Max(writer.AnnouncedWatermark.Timestamp, writer.HasLeft ? 0 : writer.LastMessageTimestamp);
            if (!IsConnected(writer) && nowTimestamp - retentionStart > WriterRetention)
                Remove(writer);
        }
    }

    /// <summary>Records that this node stores no value or tombstone for a write. The same may be true of the writer's earlier writes.</summary>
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
            // Only writers with a recent write are checked, because the message may have no status for the others.
            var isSender = writer.Id == message.SenderId;
            var senderWatermark = isSender ? message.WatermarkAfterWrites : message.GetStatusOrDefault(writer.Id).KnownWatermark;
            if (senderWatermark.Sequence < writer.HighestDroppedSequence && IsRecent(writer.AnnouncedWatermark.Timestamp, nowTimestamp))
                return false;
        }

        return true;
    }

    /// <summary>Adds the status of every writer that is connected or has a recent write.</summary>
    public void AddStatuses(List<WriterStatus> statuses, long nowTimestamp)
    {
        foreach (var writer in _writers)
        {
            if (HasStatus(writer, nowTimestamp))
                statuses.Add(new WriterStatus(writer.Id, writer.KnownWatermark, IsConnected(writer)));
        }
    }

    /// <summary>
    /// Hashes the statuses, together with the one that this node expects others to report for it. Nodes that receive from each other and
    /// know the same writes therefore have the same digest.
    /// </summary>
    public ulong ComputeDigest(long localSequence, long nowTimestamp)
    {
        var digest = Hash(localWriterId, localSequence, isConnected: true);
        foreach (var writer in _writers)
            digest += HasStatus(writer, nowTimestamp) ? Hash(writer.Id, writer.KnownWatermark.Sequence, IsConnected(writer)) : 0;
        return digest;

        // The finalizer of SplitMix64. Without it, a write that one node lacks could cancel out a write that the other node lacks.
        static ulong Hash(ulong id, long sequence, bool isConnected)
        {
            var value = id + ((((ulong)sequence << 1) | (isConnected ? 1UL : 0)) * 0x9E3779B97F4A7C15);
            value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
            value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
            return value ^ (value >> 31);
        }
    }

    /// <summary>Whether every writer that may still be listening is a member, and has reported this digest.</summary>
    public bool AllAgreeOn(ulong digest)
    {
        foreach (var writer in _writers)
        {
            if (writer is { Node: not null, HasLeft: false } && (!writer.IsMember || writer.StatusDigest != digest))
                return false;
        }

        return true;
    }

    private static bool HasStatus(RemoteWriter writer, long nowTimestamp) =>
        IsConnected(writer) || (writer.KnownWatermark.Sequence > 0 && IsRecent(writer.KnownWatermark.Timestamp, nowTimestamp));

    // Only a connected writer has a LastReceivedTick. A disconnected writer's next message sets it again.
    private static bool IsConnected(RemoteWriter writer) => writer.LastReceivedTick is not null;

    private static void MarkDisconnected(RemoteWriter writer) => writer.LastReceivedTick = null;

    private void Remove(RemoteWriter writer)
    {
        _writers.Remove(writer);
        _byId.Remove(writer.Id);
    }
}
