using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Mosaik.Collections;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching;

/// <summary>Implements <see cref="IDistributedCache"/> on a replicated Mosaik cache.</summary>
/// <remarks>The synchronous methods give the same guarantees as the asynchronous methods, so they may block.</remarks>
internal sealed class MosaikDistributedCache(NetworkCollections collections, string name, CacheOptions settings, TimeProvider time, bool usesFusionCache)
    : IBufferDistributedCache, IAsyncDisposable, IDisposable
{
    private readonly Cache<string, byte[]> _cache = collections.Cache<string, byte[]>(name, settings);

    /// <summary>
    /// A second copy of FusionCache's tag records, kept apart so that ordinary values cannot evict them. That library writes such a record
    /// when it invalidates a tag. It treats a missing record as "never invalidated", so the records must not be lost.
    /// </summary>
    /// <remarks>
    /// If FusionCache is registered, this cache is opened at startup. If it were opened on first use, idle replicas would not replicate the
    /// records, and a rolling update could lose them.
    /// </remarks>
    private readonly Lazy<Cache<string, byte[]>> _tagRecords = usesFusionCache
        ? new(collections.Cache<string, byte[]>($"{name}/tags", settings))
        : new(() => collections.Cache<string, byte[]>($"{name}/tags", settings with { AffectsReadiness = false }));

    public byte[]? Get(string key) => NodeWork.Block(() => ReadAsync(NormalizeKey(key), CancellationToken.None));

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        token.ThrowIfCancellationRequested();
        return await ReadAsync(NormalizeKey(key), token).ConfigureAwait(false);
    }

    public bool TryGet(string key, IBufferWriter<byte> destination) => NodeWork.Block(() => TryGetAsync(key, destination));

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        token.ThrowIfCancellationRequested();
        var value = await ReadAsync(NormalizeKey(key), token).ConfigureAwait(false);
        destination.Write(value);
        return value is not null;
    }

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => NodeWork.Block(() => SetAsync(key, value, options));

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) => Set(key, value.ToArray(), options);

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        if (token.IsCancellationRequested)
            return Task.FromCanceled(token);
        var lifetime = options.AbsoluteExpirationRelativeToNow;
        var untilExpiration = options.AbsoluteExpiration - time.GetUtcNow(); // null without an absolute expiration
        if (lifetime is null || untilExpiration < lifetime)
            lifetime = untilExpiration;

        // A value that has already expired must still replace the previous value.
        if (lifetime <= TimeSpan.Zero)
            return RemoveAsync(key, token);
        return WriteAsync(NormalizeKey(key), (cache, k) => cache.SetAsync(k, value, lifetime, options.SlidingExpiration, token));
    }

    public ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        new(SetAsync(key, value.ToArray(), options, token));

    public void Refresh(string key) => Get(key); // a read restarts the sliding expiration

    public Task RefreshAsync(string key, CancellationToken token = default) => GetAsync(key, token);

    public void Remove(string key) => NodeWork.Block(() => RemoveAsync(key));

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        token.IsCancellationRequested ? Task.FromCanceled(token) : WriteAsync(NormalizeKey(key), (cache, k) => cache.RemoveAsync(k, token));

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    public ValueTask DisposeAsync() => new(Task.WhenAll(
        _cache.DisposeAsync().AsTask(), _tagRecords.IsValueCreated ? _tagRecords.Value.DisposeAsync().AsTask() : Task.CompletedTask));

    private static bool IsTagRecord(string key) => key.Contains("__fc:t:", StringComparison.Ordinal);

    private async ValueTask<byte[]?> ReadAsync(string key, CancellationToken token) => (await _cache.GetAsync(key, token).ConfigureAwait(false)).Value
        ?? (IsTagRecord(key) ? (await _tagRecords.Value.GetAsync(key, token).ConfigureAwait(false)).Value : null);

    private Task WriteAsync(string key, Func<Cache<string, byte[]>, string, ValueTask> write) =>
        IsTagRecord(key) ? Task.WhenAll(write(_cache, key).AsTask(), write(_tagRecords.Value, key).AsTask()) : write(_cache, key).AsTask();

    /// <summary>Replaces a key that the Mosaik cache would reject with its digest, because callers may use any string.</summary>
    private static string NormalizeKey(string key)
    {
        const int MaxKeyBytes = (16 * 1024) - 2; // an encoded key starts with its length
        ArgumentNullException.ThrowIfNull(key);
        return CacheText.HashIfInvalid(key, MaxKeyBytes);
    }
}
