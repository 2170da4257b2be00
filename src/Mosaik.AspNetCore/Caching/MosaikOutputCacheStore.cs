using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>Wraps this server's output cache store, and propagates evictions to all servers.</summary>
/// <remarks>
/// The store API does not provide the start of a request, so this class records it in a middleware that runs before all others.
/// </remarks>
internal sealed class MosaikOutputCacheStore : IOutputCacheStore, IStartupFilter, IAsyncDisposable, IDisposable
{
    /// <summary>Longer tags are replaced by their digests.</summary>
    private const int MaxTagBytes = 16 * 1024;

    private readonly AsyncLocal<long?> _requestBegan = new();
    private readonly IOutputCacheStore _inner;
    private readonly Removals _removals;

    public MosaikOutputCacheStore(IOutputCacheStore inner, Removals removals)
    {
        (_inner, _removals) = (inner, removals);
        removals.Start(tag => inner.EvictByTagAsync(tag, CancellationToken.None));
    }

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(rest => async context =>
    {
        _requestBegan.Value = _removals.Book.Now;
        await rest(context).ConfigureAwait(false);
    }));

    public ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken) => _inner.GetAsync(key, cancellationToken);

    public async ValueTask SetAsync(string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        var (since, all) = (_requestBegan.Value ?? _removals.Book.Now, Removals.WithPart(key, tags?.Select(static tag => CacheText.Bounded(tag, MaxTagBytes))));
        if (_removals.Book.IsRemovedSince(since, all))
            return;
        await _inner.SetAsync(key, value, all, validFor, cancellationToken).ConfigureAwait(false);

        // An eviction between the check and the write missed the entry. A store removes only by tag, so evict the last tag, which is the
        // entry's shard.
        if (_removals.Book.IsRemovedSince(since, all))
            await _inner.EvictByTagAsync(all[^1], CancellationToken.None).ConfigureAwait(false);
    }

    public ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(tag);
        var bounded = CacheText.Bounded(tag, MaxTagBytes);
        return _removals.MakeAsync(bounded, () => _inner.EvictByTagAsync(bounded, cancellationToken));
    }

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => _removals.DisposeAsync();
}
