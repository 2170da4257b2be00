using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>The entries and tag removals in the L2 cache, which may outlive all servers (docs/protocol/cache.md#hybridcache).</summary>
/// <remarks>
/// Entries use the keys of .NET's own implementation, and tag removals also use its format. Removals therefore reach the entries of either
/// implementation, although each treats the other's entries as misses. A tag's mark is a record of its last removal time. An entry is valid
/// only if each of its tags has a mark that is older than the entry, so the eviction of a mark causes misses.
/// </remarks>
internal sealed class SecondLevel(IDistributedCache cache)
{
    /// <summary>The longest tag, in characters, that can become part of a key of the L2 cache.</summary>
    public const int MaxTagLength = 1024;

    private const string MarkPrefix = "__MSFT_HCT__";

    private static readonly TimeSpan MinMarkIdleTime = TimeSpan.FromDays(1);
    private static readonly DistributedCacheEntryOptions MarkOptions = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromDays(1000) };

    /// <summary>A key that looks like a tag's mark could overwrite that mark, and a malformed key could collide with another key.</summary>
    public static bool AcceptsKey(string key) => CacheText.IsWellFormed(key) && !key.StartsWith(MarkPrefix, StringComparison.Ordinal);

    public static bool AcceptsTag(string tag) => tag.Length <= MaxTagLength && CacheText.IsWellFormed(tag);

    /// <summary>Returns the entry of a key, or null if there is none in this format.</summary>
    public async Task<StoredEntry?> ReadAsync(string key, CancellationToken cancellationToken)
    {
        using var reader = new BinaryReader(new MemoryStream(await cache.GetAsync(key, cancellationToken).ConfigureAwait(false) ?? []));
        return StoredEntry.Read(reader, key);
    }

    /// <summary>Writes an entry, or removes the key if the entry is null or has expired.</summary>
    public async Task WriteAsync(string key, StoredEntry? entry, long now) => await (entry?.ExpiresAt > now
        ? cache.SetAsync(key, entry.Encode(key), new() { AbsoluteExpirationRelativeToNow = WholeSeconds(entry.ExpiresAt - now) }, CancellationToken.None)
        : RemoveAsync(key, CancellationToken.None)).ConfigureAwait(false);

    public Task RemoveAsync(string key, CancellationToken cancellationToken) => cache.RemoveAsync(key, cancellationToken);

    /// <summary>Returns the time up to which the entries of a tag are invalid, or null if that is unknown.</summary>
    public async Task<long?> ReadMarkAsync(string tag, CancellationToken cancellationToken) =>
        await cache.GetAsync(MarkPrefix + tag, cancellationToken).ConfigureAwait(false) is { Length: sizeof(long) } mark
            ? BinaryPrimitives.ReadInt64LittleEndian(mark)
            : null;

    /// <summary>Records the time at which a tag was removed.</summary>
    public Task RemoveTagAsync(string tag, long now) => WriteMarkAsync(tag, now, MarkOptions);

    /// <summary>Writes a missing mark. It expires when its tag is no longer used, because an application may have a tag for each entity.</summary>
    public Task RestoreMarkAsync(string tag, long time, TimeSpan entryLifetime) => WriteMarkAsync(
        tag, time, tag == Generations.Wildcard ? MarkOptions : new() { SlidingExpiration = entryLifetime > MinMarkIdleTime ? entryLifetime : MinMarkIdleTime });

    /// <summary>Rounds up, because Redis would round down. Readers check the exact expiration.</summary>
    private static TimeSpan WholeSeconds(long ticks) => TimeSpan.FromSeconds(Math.Ceiling(TimeSpan.FromTicks(ticks).TotalSeconds));

    private async Task WriteMarkAsync(string tag, long time, DistributedCacheEntryOptions options)
    {
        var mark = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(mark, time);
        await cache.SetAsync(MarkPrefix + tag, mark, options, CancellationToken.None).ConfigureAwait(false);
    }
}
