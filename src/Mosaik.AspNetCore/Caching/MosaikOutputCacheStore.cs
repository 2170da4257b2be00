using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>Wraps this server's output cache store, and propagates evictions to all servers.</summary>
/// <remarks>
/// A response must not be stored if one of its tags was evicted after the request started. The store API does not report when a request
/// starts, so this class adds a middleware that runs first and records the tracker's version, which counts evictions.
/// </remarks>
internal sealed class MosaikOutputCacheStore(IOutputCacheStore inner, EvictionBroadcaster evictions)
    : IOutputCacheStore, IStartupFilter, IAsyncDisposable, IDisposable
{
    /// <summary>A tag that is longer, or is not valid Unicode, is replaced by its hash.</summary>
    private const int MaxTagBytes = 16 * 1024;

    private readonly AsyncLocal<long?> _requestStartVersion = new();

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(nextMiddleware => async context =>
    {
        _requestStartVersion.Value = evictions.Tracker.Version;
        await nextMiddleware(context).ConfigureAwait(false);
    }));

    public ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) => inner.GetAsync(key, cancellationToken);

    public async ValueTask SetAsync(string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        var startVersion = _requestStartVersion.Value ?? evictions.Tracker.Version;

        // A store can remove entries only by tag, so every entry gets an extra, last tag that assigns it to one of 16 shards.
        var allTags = EvictionBroadcaster.WithShardTag(key, tags?.Select(static tag => CacheText.HashIfInvalid(tag, MaxTagBytes)));
        if (evictions.Tracker.IsEvictedSince(startVersion, allTags))
            return;
        await inner.SetAsync(key, value, allTags, validFor, cancellationToken).ConfigureAwait(false);

        // An eviction that ran between the check and the write has missed this entry, so evict the entry's shard.
        if (evictions.Tracker.IsEvictedSince(startVersion, allTags))
            await inner.EvictByTagAsync(allTags[^1], CancellationToken.None).ConfigureAwait(false);
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        return evictions.EvictAsync(CacheText.HashIfInvalid(tag, MaxTagBytes), cancellationToken);
    }

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => evictions.DisposeAsync();
}
