using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// What a node has for a key. One without a value stands for a removal, or for a value that is not here: it keeps older ones out.
/// </summary>
/// <remarks>Readers call <see cref="IsLiveAt"/> and <see cref="Use"/> without a lock. Where they race, a use is counted once less.</remarks>
internal sealed class CacheEntry(byte[] key, CacheVersion version, byte[]? value) : IChained<CacheEntry>
{
    /// <summary>The entry, its arrays' headers, and its place in the table.</summary>
    public const int Overhead = 224;

    private const int MostUses = 3;

    public byte[] Key => key;

    public CacheVersion Version => version;

    public byte[]? Value => value;

    /// <summary>When it ends, read or not.</summary>
    public TimeSpan EndsAt { get; set; }

    /// <summary>How long it stays without being read; zero = until it ends.</summary>
    public TimeSpan Sliding { get; init; }

    /// <summary>When it was last written or read, here or elsewhere. Kept only if it is sliding.</summary>
    public TimeSpan UsedAt { get; set; }

    /// <summary>The last use that the others know of.</summary>
    public TimeSpan ToldUsedAt { get; set; }

    /// <summary>A write that was missed may have changed it.</summary>
    public bool IsDoubted { get; set; }

    /// <summary>How often it is spared when room is needed.</summary>
    public byte Uses { get; set; }

    /// <summary>The last message that it was in as a write.</summary>
    public int SentIn { get; set; }

    public CacheEntry? Previous { get; set; }

    public CacheEntry? Next { get; set; }

    public int Bytes => Overhead + key.Length + (value?.Length ?? 0);

    public bool IsLiveAt(TimeSpan now) => value is not null && now < EndsAt && (Sliding == TimeSpan.Zero || now - UsedAt < Sliding);

    /// <summary>Counts a read.</summary>
    /// <returns>Whether the others are to be told: four times within the sliding lifetime at most.</returns>
    public bool Use(TimeSpan now)
    {
        if (Uses < MostUses)
            Uses++;
        if (Sliding == TimeSpan.Zero)
            return false;
        UsedAt = now;
        return (now - ToldUsedAt).Ticks >= Sliding.Ticks / 4;
    }
}
