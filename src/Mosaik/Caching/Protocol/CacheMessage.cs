using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The only message type of the cache protocol, which is either broadcast or sent to one node. A writer is one instance of the cache on a
/// node, and a watermark (<see cref="WriteWatermark"/>) is a position in a writer's sequence of writes. All values and watermarks in a message
/// are captured at the same instant.
/// </summary>
internal sealed class CacheMessage
{
    public ulong SenderId { get; init; }

    /// <summary>
    /// The send time on the sender's <see cref="CacheClock"/>. All other timestamps in the message are at or before this time.
    /// </summary>
    public long Timestamp { get; init; }

    /// <summary>The number of values that the sender has, excluding values that may be stale because it has missed writes.</summary>
    public int ValueCount { get; init; }

    public bool IsAckRequested { get; set; }

    /// <summary>The watermark up to which the sender has discarded its writes and can no longer resend them.</summary>
    public WriteWatermark DiscardedWatermark { get; set; }

    /// <summary>The message covers the sender's writes after this watermark, up to <see cref="WatermarkAfterWrites"/>.</summary>
    public WriteWatermark WatermarkBeforeWrites { get; set; }

    public WriteWatermark WatermarkAfterWrites { get; set; }

    public List<WriterStatus> WriterStatuses { get; } = [];

    /// <summary>The sender's current entries for the keys that were written.</summary>
    public List<CacheRecord> Writes { get; } = [];

    /// <summary>The entries with a sliding expiration that the sender has read.</summary>
    public List<CacheRenewal> Renewals { get; } = [];

    public List<LookupRequest> LookupRequests { get; } = [];

    public List<LookupResponse> LookupResponses { get; } = [];

    public List<CacheRequest> Requests { get; } = [];

    public CachePage? Page { get; set; }

    /// <summary>The recipient's writer id, or 0 for a broadcast.</summary>
    public ulong RecipientId { get; set; }

    /// <summary>The recipient's peer id. It is used for routing and is not serialized.</summary>
    public PeerId? RecipientPeer { get; set; }

    /// <summary>The send time of the latest message that the sender has received from the recipient. It acknowledges that message.</summary>
    public long AckedTimestamp { get; set; }

    /// <summary>
    /// Whether <see cref="WriterStatuses"/> omits all writers except the recipient, which keeps the message size independent of the number of
    /// nodes.
    /// </summary>
    public bool OmitsWatermarks { get; set; }

    /// <summary>Whether the sender has large values to send.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>Removals that match keys by digest or prefix. A message never contains both invalidations and <see cref="Writes"/>.</summary>
    public List<CacheInvalidation> Invalidations { get; } = [];

    public CacheChunk? Chunk { get; set; }

    /// <summary>In a heartbeat, the sender's <see cref="RemoteWriterSet.ComputeDigest"/>.</summary>
    public ulong? StatusDigest { get; set; }

    /// <summary>
    /// The reassembled and validated record, if <see cref="Chunk"/> was the last chunk of its value. The receiver sets this property; it is
    /// not serialized.
    /// </summary>
    public CacheRecord? AssembledRecord { get => Chunk?.AssembledRecord; set => Chunk?.AssembledRecord = value; }

    /// <summary>Whether the message carries data, as opposed to only a heartbeat or an acknowledgement.</summary>
    public bool HasData => WatermarkAfterWrites != WatermarkBeforeWrites || Chunk is not null || Page is not null || LookupResponses.Count > 0;

    public WriterStatus GetStatusOrDefault(ulong writerId)
    {
        foreach (var status in WriterStatuses)
        {
            if (status.Id == writerId)
                return status;
        }

        return default;
    }
}

/// <summary>
/// The sender's view of another writer: the watermark up to which the sender has processed that writer's writes, and whether the sender is
/// receiving messages from that writer.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriterStatus(ulong Id, WriteWatermark KnownWatermark, bool IsReceiving);

/// <summary>
/// A cache entry in a message. <c>Value</c> is null if it was removed or is not included. <c>Lifetime</c> (the remaining time to live) and
/// <c>IdleTime</c> (the time since the last read, if <c>SlidingExpiration</c> is not zero) are relative to the message's send time.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRecord(
    byte[] Key, CacheVersion Version, byte[]? Value = null, TimeSpan Lifetime = default, TimeSpan SlidingExpiration = default, TimeSpan IdleTime = default)
{
    /// <summary>The approximate encoded size without the key and the value.</summary>
    public const int OverheadBytes = 32;

    public int Bytes => OverheadBytes + Key.Length + (Value?.Length ?? 0);

    public static CacheRecord FromEntry(CacheEntry entry, TimeSpan now)
    {
        // A reader on another thread may have set UsedAt to a later time than now.
        var idleTicks = entry.SlidingExpiration == TimeSpan.Zero ? 0 : Math.Max(0, (now - entry.UsedAt).Ticks);
        return new CacheRecord(entry.Key, entry.Version, entry.Value, entry.ExpiresAt - now, entry.SlidingExpiration, TimeSpan.FromTicks(idleTicks));
    }
}

/// <summary>One chunk of a large value. <paramref name="Record"/> holds the bytes from <paramref name="Offset"/>.</summary>
internal sealed record CacheChunk(CacheRecord Record, int Offset, int TotalLength)
{
    /// <summary>Stores <see cref="CacheMessage.AssembledRecord"/>, which would otherwise enlarge every message by a quarter.</summary>
    public CacheRecord? AssembledRecord { get; set; }
}

/// <summary>Extends the sliding expiration of an entry. It is not a write, so it cannot restore a removed entry.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRenewal(byte[] Key, CacheVersion Version);

/// <summary>
/// Asks the other nodes for the value of a key (a "question" in docs/protocol/cache.md). If no node has the value, the node with the
/// earliest <c>ClaimTimestamp</c> computes it. The timestamp is 0 for a read without a value factory.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LookupRequest(long Id, byte[] Key, long ClaimTimestamp);

/// <summary>
/// The response to a lookup request. <c>Record</c> holds the value if the responder has it. <c>IsBusy</c> means that the responder is
/// computing the value, or has priority to compute it.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LookupResponse(ulong RecipientId, long Id, bool IsBusy, CacheRecord? Record);

/// <summary>
/// A request to one writer. If <c>IsForPage</c> is true, it requests page <c>Number</c> of a <see cref="Refill"/>. Otherwise, it requests a
/// resend of the writes after sequence number <c>Number</c>.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRequest(ulong RecipientId, bool IsForPage, long Number);

/// <summary>One page of the sender's values for a <see cref="Refill"/>, which copies a whole cache. Page 0 starts a new copy.</summary>
internal sealed record CachePage(ulong RecipientId, long Number, bool IsLast, List<CacheRecord> Records);
