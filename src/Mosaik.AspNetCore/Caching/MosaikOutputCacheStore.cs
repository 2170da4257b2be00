using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>Wraps this server's output cache store, and propagates evictions to all servers.</summary>
/// <remarks>
/// A response must not be stored if one of its tags was evicted after the request started. The store API does not report when a request
/// starts, so this class adds a middleware that runs first and records the eviction count.
/// </remarks>
internal sealed class MosaikOutputCacheStore : IOutputCacheStore, IStartupFilter, IAsyncDisposable, IDisposable
{
    /// <summary>Longer tags are replaced by their digests.</summary>
    private const int MaxTagBytes = 16 * 1024;

    private readonly AsyncLocal<long?> _requestStartVersion = new();
    private readonly IOutputCacheStore _inner;
    private readonly EvictionBroadcaster _evictions;

    public MosaikOutputCacheStore(IOutputCacheStore inner, EvictionBroadcaster evictions)
    {
        (_inner, _evictions) = (inner, evictions);
        evictions.Start(tag => inner.EvictByTagAsync(tag, CancellationToken.None));
    }

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(nextMiddleware => async context =>
    {
        _requestStartVersion.Value = _evictions.Tracker.Version;
        await nextMiddleware(context).ConfigureAwait(false);
    }));

    public ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) => _inner.GetAsync(key, cancellationToken);

    public async ValueTask SetAsync(string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        var (startVersion, allTags) = (_requestStartVersion.Value ?? _evictions.Tracker.Version, EvictionBroadcaster.WithShardTag(key, tags?.Select(static tag => CacheText.HashIfInvalid(tag, MaxTagBytes))));
        if (_evictions.Tracker.IsEvictedSince(startVersion, allTags))
            return;
        await _inner.SetAsync(key, value, allTags, validFor, cancellationToken).ConfigureAwait(false);

        // An eviction that ran between the check and the write did not remove this entry. A store can remove entries only by tag, so evict
        // the entry's shard tag, which WithShardTag appended last.
        if (_evictions.Tracker.IsEvictedSince(startVersion, allTags))
            await _inner.EvictByTagAsync(allTags[^1], CancellationToken.None).ConfigureAwait(false);
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        var normalizedTag = CacheText.HashIfInvalid(tag, MaxTagBytes);
        return _evictions.EvictAsync(normalizedTag, () => _inner.EvictByTagAsync(normalizedTag, cancellationToken));
    }

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => _evictions.DisposeAsync();
}
