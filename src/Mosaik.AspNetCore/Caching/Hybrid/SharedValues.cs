using Mosaik.Collections;
using Mosaik.Networking;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>A value that was passed to <c>HybridCache.SetAsync</c>.</summary>
/// <param name="TypeDigest">The digest of its type's name.</param>
/// <param name="TagGenerations">The id and generation (version number) of each of its tags.</param>
/// <param name="Entry">The value, as the L2 cache would store it.</param>
internal sealed record SharedValue(ulong TypeDigest, Dependency[] TagGenerations, StoredEntry Entry)
{
    public static ulong GetTypeDigest<T>() => CacheText.ComputeDigest(typeof(T).ToString());
}

/// <summary>
/// Replicates the values passed to <c>HybridCache.SetAsync</c> to all servers. Losing a value causes only a cache miss.
/// </summary>
/// <remarks>
/// Every key and tag has a <i>generation</i>: a unique number that is replaced on each invalidation. A <see cref="Dependency"/> pairs the id
/// of a key or tag with its generation. Values are stored by generation instead of by key. An invalidation thus makes the old value
/// unreachable without touching this cache, so even a server that does not open this cache can invalidate a value.
/// </remarks>
/// <param name="cache">The replicated cache from generation to value, or null if replication is disabled.</param>
internal sealed class SharedValues(Cache<ulong, byte[]>? cache) : IAsyncDisposable
{
    public const int MaxBytes = 64 << 20; // the capacity of the replicated cache

    private const int MaxValueBytes = 15 << 20;

    public bool IsEnabled => cache is not null;

    /// <summary>Stores a value on this server immediately, unless it is too large. The task completes when all servers have it.</summary>
    public async Task AddAsync(Dependency keyDependency, string key, SharedValue value, TimeSpan lifetime)
    {
        if (cache is null || value.Entry.Value?.Length > MaxValueBytes || lifetime <= TimeSpan.Zero)
            return;
        var bytes = value.Entry.Encode(key, writer =>
        {
            writer.Write(value.TypeDigest);
            writer.Write7BitEncodedInt(value.TagGenerations.Length);
            foreach (var tag in value.TagGenerations)
            {
                writer.Write(tag.Id);
                writer.Write(tag.Generation);
            }
        });
        if (bytes.Length <= MaxValueBytes)
            await cache.SetAsync(keyDependency.Generation, bytes, lifetime, slidingLifetime: null, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Returns null on a miss. May query the other servers, because a generation can arrive before its value.</summary>
    public async Task<SharedValue?> FindAsync(Dependency keyDependency, string key)
    {
        if (cache is null || !keyDependency.MayHaveValue)
            return null;
        try
        {
            var lookup = await cache.GetAsync(keyDependency.Generation, CancellationToken.None).ConfigureAwait(false);
            if (lookup.Value is not { } bytes)
                return null;
            using var reader = new BinaryReader(new MemoryStream(bytes));
            var typeDigest = reader.ReadUInt64();
            var tags = new List<Dependency>();
            for (var remainingCount = reader.Read7BitEncodedInt(); remainingCount > 0; remainingCount--)
                tags.Add(new Dependency(Id: reader.ReadUInt64(), Generation: reader.ReadUInt64()));
            return StoredEntry.Read(reader, key) is { } entry ? new SharedValue(typeDigest, [.. tags], entry) : null;
        }
        catch (NetworkClosedException)
        {
            return null; // no generation is current after the node has stopped
        }
    }

    public async Task RemoveAsync(Dependency keyDependency)
    {
        if (cache is not null && keyDependency.MayHaveValue)
            await cache.RemoveAsync(keyDependency.Generation, CancellationToken.None).ConfigureAwait(false);
    }

    public ValueTask DisposeAsync() => cache?.DisposeAsync() ?? default;
}
