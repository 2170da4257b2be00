using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Mosaik.Collections;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary><see cref="IDistributedCache"/> on a cache of strings and bytes, and whether it is ready.</summary>
/// <remarks>The synchronous methods promise what the asynchronous ones do, and so block where those wait.</remarks>
internal sealed class MosaikDistributedCache(NetworkCollections collections, string name, CacheOptions settings, TimeProvider time, bool expectsTags)
    : IBufferDistributedCache, IAsyncDisposable, IDisposable
{
    private readonly Cache<string, byte[]> _cache = collections.Cache<string, byte[]>(name, settings);

    /// <summary>FusionCache takes a missing record of a tag for "never removed", so its records have a second copy that values cannot evict.</summary>
    /// <remarks>Where they are expected, it opens at startup: a rolling update would lose them to replicas that have served no request yet.</remarks>
    private readonly Lazy<Cache<string, byte[]>> _tags = expectsTags
        ? new(collections.Cache<string, byte[]>($"{name}/tags", settings))
        : new(() => collections.Cache<string, byte[]>($"{name}/tags", settings with { AffectsReadiness = false }));

    public byte[]? Get(string key) => NodeWork.Block(() => ReadAsync(KeyOf(key), CancellationToken.None));

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        return await ReadAsync(KeyOf(key), token).ConfigureAwait(false);
    }

    public bool TryGet(string key, IBufferWriter<byte> destination) => NodeWork.Block(() => TryGetAsync(key, destination));

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        token.ThrowIfCancellationRequested();
        var found = await ReadAsync(KeyOf(key), token).ConfigureAwait(false);
        destination.Write(found);
        return found is not null;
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
        return lifetime <= TimeSpan.Zero ? RemoveAsync(key, token) : WriteAsync(KeyOf(key), (cache, k) => cache.SetAsync(k, value, lifetime, options.SlidingExpiration, token));
    }

    public ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        new(SetAsync(key, value.ToArray(), options, token));

    public void Refresh(string key) => Get(key);

    public Task RefreshAsync(string key, CancellationToken token = default) => GetAsync(key, token);

    public void Remove(string key) => NodeWork.Block(() => RemoveAsync(key));

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        token.IsCancellationRequested ? Task.FromCanceled(token) : WriteAsync(KeyOf(key), (cache, k) => cache.RemoveAsync(k, token));

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => new(Task.WhenAll(_cache.DisposeAsync().AsTask(), _tags.IsValueCreated ? _tags.Value.DisposeAsync().AsTask() : Task.CompletedTask));

    private static bool IsTagRecord(string key) => key.Contains("__fc:t:", StringComparison.Ordinal);

    private async ValueTask<byte[]?> ReadAsync(string key, CancellationToken token) => (await _cache.GetAsync(key, token).ConfigureAwait(false)).Value
        ?? (IsTagRecord(key) ? (await _tags.Value.GetAsync(key, token).ConfigureAwait(false)).Value : null);

    private Task WriteAsync(string key, Func<Cache<string, byte[]>, string, ValueTask> write) =>
        IsTagRecord(key) ? Task.WhenAll(write(_cache, key).AsTask(), write(_tags.Value, key).AsTask()) : write(_cache, key).AsTask();

    /// <summary>Keys that a cache would refuse are replaced by their digests, because the interface accepts any string.</summary>
    private static string KeyOf(string key)
    {
        const int MaxKeyBytes = (16 * 1024) - 2; // an encoded key starts with its length
        ArgumentNullException.ThrowIfNull(key);
        return CacheText.Bounded(key, MaxKeyBytes);
    }
}
