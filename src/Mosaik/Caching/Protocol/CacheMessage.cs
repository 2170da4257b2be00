using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The single message type of the cache protocol, sent to all nodes or to one. Its values and its write marks describe the sender at the
/// same instant.
/// </summary>
internal sealed class CacheMessage
{
    /// <summary>The sender's writer id.</summary>
    public ulong From { get; init; }

    /// <summary>The sender's <see cref="CacheClock"/>. No stamp in the message is later.</summary>
    public long Clock { get; init; }

    /// <summary>The number of valid values that the sender has.</summary>
    public int ValueCount { get; init; }

    /// <summary>Whether the sender requests an acknowledgement.</summary>
    public bool WantsReceipt { get; set; }

    /// <summary>The sender's writes that it can no longer resend.</summary>
    public WriteMark Lost { get; set; }

    /// <summary>The sender's writes before this message.</summary>
    public WriteMark Before { get; set; }

    /// <summary>The sender's writes up to and including this message.</summary>
    public WriteMark After { get; set; }

    public List<WriterStatus> Writers { get; } = [];

    /// <summary>The sender's current entries for the keys that were written.</summary>
    public List<CacheRecord> Writes { get; } = [];

    /// <summary>The entries with a sliding expiration that the sender has read.</summary>
    public List<CacheRenewal> Renewals { get; } = [];

    public List<CacheQuestion> Questions { get; } = [];

    public List<CacheAnswer> Answers { get; } = [];

    public List<CacheRequest> Requests { get; } = [];

    public CachePage? Page { get; set; }

    /// <summary>Whether the message has the properties below. Nodes of the first releases neither send nor read them.</summary>
    public bool IsExtended { get; set; }

    /// <summary>The writer that the message is for, or 0 if it is for all.</summary>
    public ulong To { get; set; }

    /// <summary>The node of <see cref="To"/>. It is not encoded.</summary>
    public PeerId? Recipient { get; set; }

    /// <summary>The clock of the latest message that the sender has received from <see cref="To"/>.</summary>
    public long Echo { get; set; }

    /// <summary>Whether <see cref="Writers"/> lists at most the recipient, so that the size does not depend on the number of nodes.</summary>
    public bool IsBrief { get; set; }

    /// <summary>Whether the sender has large values to send.</summary>
    public bool IsTransferring { get; set; }

    /// <summary>Writes that match keys by digest or prefix. A message has either these or <see cref="Writes"/>.</summary>
    public List<CacheInvalidation> Invalidations { get; } = [];

    public CacheChunk? Chunk { get; set; }

    /// <summary>The record that <see cref="Chunk"/> has completed, once it is reassembled and validated. It is not encoded.</summary>
    public CacheRecord? Assembled { get; set; }

    /// <summary>Whether it is more than a heartbeat or an acknowledgement.</summary>
    public bool HasData => After != Before || Chunk is not null || Page is not null || Answers.Count > 0;

    /// <summary>Returns the status that the message reports for a writer, or the default if it reports none.</summary>
    public WriterStatus StatusOf(ulong writer)
    {
        foreach (var status in Writers)
        {
            if (status.Id == writer)
                return status;
        }

        return default;
    }
}

/// <summary>The sender's view of another writer: which of its writes the sender knows, and whether the sender receives its messages.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriterStatus(ulong Id, WriteMark Known, bool IsReceiving);

/// <summary>A cache entry in a message. Its times are relative to the message's clock.</summary>
/// <param name="Key">The key.</param>
/// <param name="Version">The key's last write.</param>
/// <param name="Value">The value, or null if it was removed or is not included.</param>
/// <param name="Lifetime">The remaining time to live.</param>
/// <param name="Sliding">The sliding expiration, or zero for none.</param>
/// <param name="Idle">The time since the last read, if the expiration is sliding.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRecord(
    byte[] Key, CacheVersion Version, byte[]? Value = null, TimeSpan Lifetime = default, TimeSpan Sliding = default, TimeSpan Idle = default)
{
    /// <summary>The approximate encoded size without the key and the value.</summary>
    public const int Overhead = 32;

    public int Bytes => Overhead + Key.Length + (Value?.Length ?? 0);

    /// <summary>Creates the record of a live entry, including its value.</summary>
    public static CacheRecord Of(CacheEntry entry, TimeSpan now)
    {
        // A reader on another thread may have set UsedAt to a later time than now.
        var idle = entry.Sliding == TimeSpan.Zero ? 0 : Math.Max(0, (now - entry.UsedAt).Ticks);
        return new CacheRecord(entry.Key, entry.Version, entry.Value, entry.ExpiresAt - now, entry.Sliding, TimeSpan.FromTicks(idle));
    }
}

/// <summary>A record whose value is the part at <paramref name="Offset"/> of a value of <paramref name="Length"/> bytes.</summary>
internal sealed record CacheChunk(CacheRecord Record, int Offset, int Length);

/// <summary>Extends the sliding expiration of an entry. It is not a write, so it cannot restore a removed entry.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRenewal(byte[] Key, CacheVersion Version);

/// <summary>The wire form of a <see cref="Lookup"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheQuestion(long Id, byte[] Key, long Claim);

/// <summary>The reply to a question: the value if the sender has it, and whether the sender has priority to compute it.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheAnswer(ulong To, long Id, bool IsBusy, CacheRecord? Record);

/// <summary>Asks one writer for refill page <c>Number</c>, or to resend its writes after write <c>Number</c>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheRequest(ulong To, bool IsForPage, long Number);

/// <summary>One page of the sender's values for a <see cref="Refill"/>. Page 0 starts a new copy.</summary>
internal sealed record CachePage(ulong To, long Number, bool IsLast, List<CacheRecord> Records);
