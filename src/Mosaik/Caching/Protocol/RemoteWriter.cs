using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The state that this node tracks for a remote writer. A writer is one instance of the cache on another node, so a node that restarts or
/// reopens the cache becomes a new writer.
/// </summary>
/// <remarks>
/// Each writer numbers its writes and broadcasts them. A <i>watermark</i> is a position in that sequence. The writes between
/// <see cref="KnownWatermark"/> and <see cref="AnnouncedWatermark"/> are <i>missing</i>, and this node asks for them to be resent.
/// </remarks>
internal sealed class RemoteWriter(ulong id)
{
    public ulong Id => id;

    /// <summary>The writer's node, or null if the writer is known only from other nodes' reports.</summary>
    public PeerId? Node { get; set; }

    /// <summary>
    /// The position up to which this node has applied the writer's writes, or has given up waiting for them. Giving up marks all older
    /// cached values as possibly stale.
    /// </summary>
    public WriteWatermark KnownWatermark { get; set; }

    /// <summary>The position of the writer's latest write, as reported by any node.</summary>
    public WriteWatermark AnnouncedWatermark { get; set; }

    public bool HasMissingWrites => AnnouncedWatermark.Sequence > KnownWatermark.Sequence;

    /// <summary>
    /// The sequence number of the writer's latest write of which this node no longer stores a value or a tombstone. A node that has not seen
    /// that write could send an outdated value, and nothing else here would detect it.
    /// </summary>
    public long HighestDroppedSequence { get; set; }

    /// <summary>How many timer ticks this node has waited for missing writes, excluding <see cref="ReconnectingTicks"/>.</summary>
    public int StalledTicks { get; set; }

    /// <summary>How many timer ticks this node has waited for missing writes while resend requests could not reach the writer.</summary>
    public int ReconnectingTicks { get; set; }

    /// <summary>Whether the next broadcast requests the writes after <see cref="KnownWatermark"/>.</summary>
    public bool NeedsResendRequest { get; set; }

    public bool WasResendRequestedThisTick { get; set; }

    /// <summary>The timer tick at which the writer's last message arrived. Null means that the writer counts as disconnected.</summary>
    public long? LastReceivedTick { get; set; }

    public bool IsReceivingOurMessages { get; set; }

    /// <summary>How many of this node's writes the writer has acknowledged.</summary>
    public long AckedWriteCount { get; set; }

    public int ValidValueCount { get; set; } // as reported by the writer; excludes values that may be stale

    /// <summary>Whether messages flow in both directions. Asynchronous cache calls wait only for such writers, the <i>members</i>.</summary>
    public bool IsMember => LastReceivedTick is not null && IsReceivingOurMessages;

    public bool WasEverMember { get; set; }

    /// <summary>
    /// Whether this node has already checked if it needs a <see cref="Refill"/>: a page-by-page copy of the writer's values. The flag is reset
    /// after a long partition.
    /// </summary>
    public bool IsRefillChecked { get; set; }

    /// <summary>Whether the writer is known to have closed its cache, and therefore cannot serve stale values.</summary>
    public bool HasLeft { get; set; }

    /// <summary>The <see cref="CacheMessage.StatusDigest"/> of the writer's latest heartbeat.</summary>
    public ulong? StatusDigest { get; set; }

    /// <summary>The send time of the latest message from the writer, on the writer's <see cref="CacheClock"/>.</summary>
    public long LastMessageTimestamp { get; set; }

    /// <summary>The send time, on the local <see cref="CacheClock"/>, of the latest message that the writer has acknowledged.</summary>
    public long AckedTimestamp { get; set; }

    /// <summary>
    /// The timer tick at which <see cref="AckedTimestamp"/> or <see cref="AckedWriteCount"/> last advanced, or the writer's data last arrived.
    /// </summary>
    public long LastProgressTick { get; set; }

    /// <summary>Whether the writer has sent writes that this node has not acknowledged yet.</summary>
    public bool NeedsAck { get; set; }

    /// <summary>Whether the writer is already in the queue of writers to which this node must send an individual message.</summary>
    public bool IsReplyQueued { get; set; }

    /// <summary>Whether the next message to this writer alone must list the watermarks of all writers.</summary>
    public bool NeedsAllWatermarks { get; set; }

    /// <summary>The writer's requests for the value of a key, which this node has yet to answer.</summary>
    public Queue<LookupRequest> PendingLookupRequests { get; } = [];

    /// <summary>The number of transfers (large values) that this node has queued for this writer alone.</summary>
    public int QueuedTransferCount { get; set; }

    /// <summary>Whether the writer has large values to send, which may delay the pages of a <see cref="Refill"/>.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>
    /// Treats the writer as disconnected if it has made no progress within the timeout. The writer's next message reconnects it.
    /// </summary>
    public void DisconnectIfStalled(long tick, int timeoutTicks)
    {
        if (tick - LastProgressTick > timeoutTicks)
            LastReceivedTick = null;
    }
}
