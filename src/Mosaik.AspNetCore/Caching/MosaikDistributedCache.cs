using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Mosaik.Collections;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary><see cref="IDistributedCache"/> on a cache of strings and bytes, and whether it is ready.</summary>
/// <remarks>The synchronous methods promise what the asynchronous ones do, and so block where those wait.</remarks>
internal sealed class MosaikDistributedCache(Cache<string, byte[]> cache, TimeProvider time) : IBufferDistributedCache, IAsyncDisposable
{
    public byte[]? Get(string key) => NodeWork.Block(() => cache.GetAsync(KeyOf(key))).Value;

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        return (await cache.GetAsync(KeyOf(key), token).ConfigureAwait(false)).Value;
    }

    public bool TryGet(string key, IBufferWriter<byte> destination) => NodeWork.Block(() => TryGetAsync(key, destination));

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        token.ThrowIfCancellationRequested();
        var found = await cache.GetAsync(KeyOf(key), token).ConfigureAwait(false);
        destination.Write(found.Value);
        return found.HasValue;
    }

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => NodeWork.Block(() => SetAsync(key, value, options));

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) => Set(key, value.ToArray(), options);

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        if (token.IsCancellationRequested)
            return Task.FromCanceled(token);
        var (lifetime, untilEnd) = (options.AbsoluteExpirationRelativeToNow, options.AbsoluteExpiration - time.GetUtcNow());
        if (lifetime is null || untilEnd < lifetime)
            lifetime = untilEnd;

        // A value that has expired already still replaces the one before it.
        return (lifetime <= TimeSpan.Zero ? cache.RemoveAsync(KeyOf(key), token) : cache.SetAsync(KeyOf(key), value, lifetime, options.SlidingExpiration, token)).AsTask();
    }

    public ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        new(SetAsync(key, value.ToArray(), options, token));

    public void Refresh(string key) => Get(key);

    public Task RefreshAsync(string key, CancellationToken token = default) => GetAsync(key, token);

    public void Remove(string key) => NodeWork.Block(() => RemoveAsync(key));

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        token.IsCancellationRequested ? Task.FromCanceled(token) : cache.RemoveAsync(KeyOf(key), token).AsTask();

    public ValueTask DisposeAsync() => cache.DisposeAsync();

    /// <summary>Keys that a cache would refuse are replaced by their digests, because the interface accepts any string.</summary>
    private static string KeyOf(string key)
    {
        const int MaxKeyBytes = (16 * 1024) - 2; // an encoded key starts with its length
        ArgumentNullException.ThrowIfNull(key);
        return CacheText.Bounded(key, MaxKeyBytes);
    }
}
