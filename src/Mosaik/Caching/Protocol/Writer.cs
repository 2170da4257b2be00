using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The local state of a remote writer: one instance of the cache on another node, from open to close. A restarted node is a new writer.
/// </summary>
internal sealed class Writer(ulong id)
{
    public ulong Id => id;

    /// <summary>The writer's node, or null if the writer is known only from other nodes' reports.</summary>
    public PeerId? Node { get; set; }

    /// <summary>The writes that this node has applied, or has skipped by marking older values as possibly stale.</summary>
    public WriteMark Known { get; set; }

    /// <summary>The writes that any node has reported for this writer.</summary>
    public WriteMark Announced { get; set; }

    /// <summary>The number of the writer's last write for which this node keeps neither an entry nor a tombstone.</summary>
    public long Dropped { get; set; }

    /// <summary>The timer ticks for which announced writes have been missing, excluding <see cref="ReconnectingFor"/>.</summary>
    public int StalledFor { get; set; }

    /// <summary>The timer ticks for which announced writes have been missing while requests could not reach the writer.</summary>
    public int ReconnectingFor { get; set; }

    /// <summary>Whether the next broadcast requests the writes after <see cref="Known"/>.</summary>
    public bool NeedsResendRequest { get; set; }

    /// <summary>Whether a resend was already requested in this timer tick.</summary>
    public bool WasResendRequested { get; set; }

    /// <summary>The timer tick of the writer's last message, or null if it has timed out or disconnected.</summary>
    public long? LastReceivedAt { get; set; }

    /// <summary>Whether the writer reports that it receives this node's messages.</summary>
    public bool ReceivesFromUs { get; set; }

    /// <summary>How many of this node's writes the writer has acknowledged.</summary>
    public long Confirmed { get; set; }

    /// <summary>The number of valid values that the writer has.</summary>
    public int ValueCount { get; set; }

    public bool WasMember { get; set; }

    /// <summary>Whether messages flow in both directions, so that calls wait for this writer.</summary>
    public bool IsMember => LastReceivedAt is not null && ReceivesFromUs;

    /// <summary>
    /// Whether this node has considered copying the writer's values since the writer appeared or returned from a long silence.
    /// </summary>
    public bool IsRefillChecked { get; set; }

    /// <summary>Whether the writer is known to have closed, so that it serves no stale values.</summary>
    public bool HasLeft { get; set; }

    /// <summary>Whether it reads <see cref="CacheMessage.IsExtended">extended</see> messages.</summary>
    public bool IsExtended { get; set; }

    /// <summary>The clock of its latest message.</summary>
    public long Clock { get; set; }

    /// <summary>The clock of this node's latest message that the writer has received.</summary>
    public long Echo { get; set; }

    /// <summary>
    /// The timer tick at which <see cref="Echo"/> or <see cref="Confirmed"/> last advanced, or the writer's data last arrived.
    /// </summary>
    public long ProgressAt { get; set; }

    /// <summary>Whether the writer has sent writes since this node's last message to it.</summary>
    public bool HasUnacknowledged { get; set; }

    /// <summary>Whether a message to the writer is queued.</summary>
    public bool IsDue { get; set; }

    /// <summary>Its questions that await an answer.</summary>
    public Queue<CacheQuestion> Questions { get; } = [];

    /// <summary>The number of large values that are queued for it alone.</summary>
    public int Transfers { get; set; }

    /// <summary>Whether it has large values to send, which may delay the pages of a copy.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>Stops waiting for the writer until its next message, unless it has made progress within the timeout.</summary>
    public void SuspectIfStalled(long tick, int timeoutTicks)
    {
        if (tick - ProgressAt > timeoutTicks)
            LastReceivedAt = null;
    }
}
