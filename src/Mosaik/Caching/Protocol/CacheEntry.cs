using System.Runtime.InteropServices;
using Mosaik.Codecs.Decoding;
using Mosaik.Waiting;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The local entry of a key. An entry without a value is a tombstone, which causes older writes to be rejected. A tombstone means that the
/// key was removed, or that this node does not have the key's latest value.
/// </summary>
/// <remarks>
/// Times are on the node's monotonic clock. Readers call <see cref="IsLiveAt"/> and <see cref="RecordRead"/> without a lock. A race only
/// undercounts the reads.
/// </remarks>
internal sealed class CacheEntry(byte[] key, CacheVersion version, byte[]? value) : DecodedSlots, IIntrusiveNode<CacheEntry>
{
    /// <summary>The bytes used by the entry object, its array headers and its dictionary node.</summary>
    public const int OverheadBytes = 240;

    private const int MaxUseCount = 3;

    public byte[] Key => key;

    public CacheVersion Version => version;

    public byte[]? Value => value;

    public TimeSpan ExpiresAt { get; set; }

    /// <summary>The sliding expiration, or zero for none.</summary>
    public TimeSpan SlidingExpiration { get; init; }

    /// <summary>The time of the last write or read on any node. Maintained only with a sliding expiration.</summary>
    public TimeSpan UsedAt { get; set; }

    /// <summary>The latest value of <see cref="UsedAt"/> that was sent to or received from the other nodes.</summary>
    public TimeSpan AnnouncedUsedAt { get; set; }

    /// <summary>Whether a missed write may have changed the key.</summary>
    public bool MayBeStale { get; set; }

    /// <summary>The CLOCK counter: how many more eviction passes the entry survives.</summary>
    public byte UseCount { get; set; }

    /// <summary>The number of the last outgoing message that included this entry. It prevents duplicates within one message.</summary>
    public int LastSentMessageNumber { get; set; }

    public CacheEntry? Previous { get; set; }

    public CacheEntry? Next { get; set; }

    public int Bytes => OverheadBytes + key.Length + (value?.Length ?? 0);

    public bool IsLiveAt(TimeSpan now) => value is not null && now < ExpiresAt && (SlidingExpiration == TimeSpan.Zero || now - UsedAt < SlidingExpiration);

    /// <summary>Counts a read.</summary>
    /// <returns>
    /// Whether the other nodes must be notified of the read, so that they extend the sliding expiration. This happens at most four times
    /// per sliding expiration period.
    /// </returns>
    public bool RecordRead(TimeSpan now)
    {
        if (UseCount < MaxUseCount)
            UseCount++;
        if (SlidingExpiration == TimeSpan.Zero)
            return false;
        UsedAt = now;
        return (now - AnnouncedUsedAt).Ticks >= SlidingExpiration.Ticks / 4;
    }
}

/// <summary>The expiration settings of a cache entry.</summary>
/// <param name="Lifetime">The time to live, at most <see cref="CacheSettings.InfiniteLifetime"/>.</param>
/// <param name="SlidingExpiration">The sliding expiration, or zero for none.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Expiry(TimeSpan Lifetime, TimeSpan SlidingExpiration = default);
