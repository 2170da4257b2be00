using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;
using Mosaik.Primitives;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Reads and writes entries and tag removals in the L2 (distributed) cache, which may outlive all servers
/// (docs/protocol/cache.md#hybridcache). All times are UTC ticks.
/// </summary>
/// <remarks>
/// <para>Removing a tag (<c>RemoveByTagAsync</c>) invalidates all entries with that tag. It does so by storing the current time under a special
/// key, the tag's <i>mark</i>. An entry is valid only if each of its tags has a mark that is older than the entry. A missing mark may have been
/// evicted, so it causes a miss. Even a tag that was never removed therefore needs a mark.</para>
/// <para>This class uses the same entry keys and the same mark format as .NET's HybridCache, so a removal by either implementation applies to
/// both. The entry formats differ, so each implementation treats the other's entries as misses.</para>
/// </remarks>
internal sealed class SecondLevelCache(IDistributedCache cache)
{
    /// <summary>The longest tag, in characters, that can become part of a key of the L2 cache.</summary>
    public const int MaxTagLength = 1024;

    private const string MarkPrefix = "__MSFT_HCT__";

    private static readonly TimeSpan MinMarkIdleTime = TimeSpan.FromDays(1);
    private static readonly DistributedCacheEntryOptions LongLivedMarkOptions = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromDays(1000) };

    /// <summary>
    /// Whether a key can be stored in the L2 cache. A key with the mark prefix could overwrite a mark, and a key with invalid UTF-16 could
    /// collide with another key.
    /// </summary>
    public static bool AcceptsKey(string key) => CacheText.IsWellFormed(key) && !key.StartsWith(MarkPrefix, StringComparison.Ordinal);

    public static bool AcceptsTag(string tag) => tag.Length <= MaxTagLength && CacheText.IsWellFormed(tag);

    /// <summary>Returns the entry of a key, or null if the entry is missing or has another format.</summary>
    public async Task<StoredEntry?> ReadAsync(string key, CancellationToken cancellationToken)
    {
        using var reader = new BinaryReader(new MemoryStream(await cache.GetAsync(key, cancellationToken).ConfigureAwait(false) ?? []));
        return StoredEntry.Read(reader, key);
    }

    /// <summary>Writes an entry, or removes the key if the entry is null or has expired.</summary>
    public async Task WriteAsync(string key, StoredEntry? entry, long now)
    {
        if (entry is null || entry.ExpiresAt <= now)
        {
            await RemoveAsync(key, CancellationToken.None).ConfigureAwait(false);
            return;
        }

        var options = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = RoundUpToSeconds(entry.ExpiresAt - now) };
        await cache.SetAsync(key, entry.Encode(key), options, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Records that an entry has arrived before the next change of its key. Each key has one such receipt.</summary>
    public async Task WriteReceiptAsync(string key, StoredEntry entry, long now)
    {
        if (entry.ExpiresAt <= now)
            return;
        var options = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = RoundUpToSeconds(entry.ExpiresAt - now) };
        await cache.SetAsync(GetReceiptKey(key), EncodeReceipt(entry), options, CancellationToken.None).ConfigureAwait(false);
    }

    public async Task<bool> HasReceiptAsync(string key, StoredEntry entry, CancellationToken cancellationToken) =>
        await cache.GetAsync(GetReceiptKey(key), cancellationToken).ConfigureAwait(false) is { } receipt && receipt.AsSpan().SequenceEqual(EncodeReceipt(entry));

    public Task RemoveAsync(string key, CancellationToken cancellationToken) => cache.RemoveAsync(key, cancellationToken);

    /// <summary>Reads a tag's mark. Entries created at or before the returned time are invalid. Returns null if the mark is missing.</summary>
    public async Task<long?> ReadMarkAsync(string tag, CancellationToken cancellationToken) =>
        await cache.GetAsync(MarkPrefix + tag, cancellationToken).ConfigureAwait(false) is { Length: sizeof(long) } mark
            ? BinaryPrimitives.ReadInt64LittleEndian(mark)
            : null;

    public Task RecordTagRemovalAsync(string tag, long now) => WriteMarkAsync(tag, now, LongLivedMarkOptions);

    /// <summary>
    /// Writes a missing mark. Its expiration slides, so that the marks of unused tags do not accumulate. The exception is the wildcard tag,
    /// which every entry has.
    /// </summary>
    public Task WriteMissingMarkAsync(string tag, long time, TimeSpan entryLifetime) => WriteMarkAsync(
        tag, time, tag == Generations.Wildcard ? LongLivedMarkOptions : new() { SlidingExpiration = TimeMath.Max(entryLifetime, MinMarkIdleTime) });

    private static string GetReceiptKey(string key) => FormattableString.Invariant($"{MarkPrefix}mosaik-receipt-{CacheText.ComputeDigest(key):x16}");

    private static byte[] EncodeReceipt(StoredEntry entry)
    {
        var receipt = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(receipt, entry.CreatedAt);
        BinaryPrimitives.WriteInt64LittleEndian(receipt.AsSpan(sizeof(long)), entry.ExpiresAt);
        return receipt;
    }

    /// <summary>Rounds up, because Redis would round down. Readers check the exact expiration.</summary>
    private static TimeSpan RoundUpToSeconds(long ticks) => TimeSpan.FromSeconds(Math.Ceiling(TimeSpan.FromTicks(ticks).TotalSeconds));

    private async Task WriteMarkAsync(string tag, long time, DistributedCacheEntryOptions options)
    {
        var mark = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(mark, time);
        await cache.SetAsync(MarkPrefix + tag, mark, options, CancellationToken.None).ConfigureAwait(false);
    }
}
