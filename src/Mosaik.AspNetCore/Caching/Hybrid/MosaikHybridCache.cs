using System.Buffers;
using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// A <see cref="HybridCache"/> whose invalidations apply to all servers. Values stay in each server's <see cref="IMemoryCache"/> and in the
/// optional L2 cache, and are valid only while the <see cref="Generations"/> of their key and tags are current.
/// </summary>
/// <remarks>
/// Every change first invalidates a generation, so it takes effect without waiting for the L2 cache. After the L2 cache has been changed, it
/// invalidates the values that were read from there in the meantime.
/// </remarks>
internal sealed partial class MosaikHybridCache : HybridCache, IAsyncDisposable
{
    private readonly HybridCacheOptions _options;
    private readonly IMemoryCache _memory;
    private readonly SecondLevel? _secondLevel;
    private readonly Serializers _serializers;
    private readonly Generations _generations;
    private readonly LegacyPeers _legacyPeers;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LogLimiter _logLimiter;
    private readonly ConcurrentDictionary<(string Key, HybridCacheEntryFlags Flags, Type Type), object> _flights = new();

    public MosaikHybridCache(IServiceProvider services, Network node, string name)
    {
        _options = services.GetRequiredService<IOptions<HybridCacheOptions>>().Value;
        (_memory, _serializers) = (services.GetRequiredService<IMemoryCache>(), new Serializers(services));
        _time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        _logger = services.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.AspNetCore.Caching") ?? NullLogger.Instance;
        _logLimiter = new LogLimiter(_time, TimeSpan.FromMinutes(1));
        var distributed = _options.DistributedCacheServiceKey is { } serviceKey
            ? services.GetRequiredKeyedService<IDistributedCache>(serviceKey)
            : services.GetService<IDistributedCache>();

        // The in-memory stand-in is not shared, so another server could not remove an entry from it.
        _secondLevel = distributed is null or MemoryDistributedCache ? null : new SecondLevel(distributed);
        _generations = new Generations(
            node.Collections.Cache<ulong, ulong>($"hybrid-cache/{name}", new CacheOptions { Format = DatumFormat.Postcard }),
            CacheText.Digest(FormattableString.Invariant($"{node.Local.Id} {TimeProvider.System.GetUtcNow().UtcTicks}")));
        var channel = node.Streams.Broadcast<string>($"hybrid-cache/1/{name}", new BroadcastOptions { Format = DatumFormat.Postcard });
        _legacyPeers = new LegacyPeers(channel, _generations, OnLegacyInvalidation, OnLegacyGap);
    }

    private long Now => _time.GetUtcNow().UtcTicks;

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(factory);
        cancellationToken.ThrowIfCancellationRequested();
        var settings = EntrySettings.Of(options, _options.DefaultEntryOptions);
        if (!IsCacheable(key))
            return settings.Allows(DisableUnderlyingData) ? factory(state, cancellationToken) : default;
        if (FindLocal<T>(key, settings) is { } payload)
            return new(payload.Read());
        return Join(RequestOf(key, settings, tags), state, factory).WaitAsync(cancellationToken);
    }

    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        cancellationToken.ThrowIfCancellationRequested();
        if (!IsCacheable(key))
            return;
        var request = RequestOf(key, EntrySettings.Of(options, _options.DefaultEntryOptions), tags);
        if (!TrySerialize(value, out var payload, out var bytes))
        {
            await RemoveAsync(key, cancellationToken).ConfigureAwait(false);
            return;
        }

        var createdAt = Now;
        var replacing = _generations.ReplaceAsync(request.Id, request.Settings.LocalExpiration, out var generation);
        var acquiring = _generations.AcquireAsync(request.TagIds, request.Settings.LocalExpiration, CancellationToken.None);
        await PublishAsync(replacing, Removal.Replaced, key).WaitAsync(cancellationToken).ConfigureAwait(false);
        Dependency[] dependencies = [generation, .. await acquiring.WaitAsync(cancellationToken).ConfigureAwait(false)];
        StoreLocal(request, new LocalEntry<T>(payload, dependencies), bytes, request.Settings.LocalExpiration);
        if (request.L2 is not { } level || !request.Settings.Allows(DisableDistributedCacheWrite))
            return;

        // Unlike a value of a factory, this one replaces an entry that other servers may have read.
        await WriteSecondLevelAsync(level, request, createdAt, bytes, generation, isReplacement: true).WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    public override async ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (key.Length > _options.MaximumKeyLength)
            return;
        var id = Generations.OfKey(key);
        var level = SecondLevel.AcceptsKey(key) ? _secondLevel : null;
        _memory.Remove(key);
        var invalidating = PublishAsync(_generations.InvalidateAsync(id), level is null ? Removal.Key : Removal.Replaced, key);
        await (level is null ? invalidating : RemoveEverywhereAsync(level)).WaitAsync(cancellationToken).ConfigureAwait(false);

        // In this order: a server that writes to the L2 cache after the removal there has already received the invalidation, and undoes its write.
        async Task RemoveEverywhereAsync(SecondLevel from)
        {
            await invalidating.ConfigureAwait(false);
            await RemoveSecondLevelAsync(from, key, Removal.Key).ConfigureAwait(false);
        }
    }

    public override async ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        if (string.IsNullOrWhiteSpace(tag))
            return;
        var id = Generations.OfTag(tag);
        var invalidating = PublishAsync(_generations.InvalidateAsync(id), Removal.Tag, tag);
        await (_secondLevel is { } level && SecondLevel.AcceptsTag(tag) ? MarkAsync(level) : invalidating).WaitAsync(cancellationToken).ConfigureAwait(false);

        async Task MarkAsync(SecondLevel marked)
        {
            try
            {
                await marked.RemoveTagAsync(tag, Now, CancellationToken.None).ConfigureAwait(false);
            }
            finally
            {
                await Task.WhenAll(invalidating, SendAsync(_generations.InvalidateAsync(id))).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Invalidates all keys concurrently, where the base class would wait for one acknowledgement after the other.</summary>
    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(keys, key => RemoveAsync(key, cancellationToken));

    /// <inheritdoc cref="RemoveAsync(IEnumerable{string}, CancellationToken)"/>
    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(tags, tag => RemoveByTagAsync(tag, cancellationToken));

    public async ValueTask DisposeAsync()
    {
        await _legacyPeers.DisposeAsync().ConfigureAwait(false);
        await _generations.DisposeAsync().ConfigureAwait(false);
    }

    private static async ValueTask RemoveAllAsync(IEnumerable<string>? names, Func<string, ValueTask> remove)
    {
        const int MaxConcurrent = 256;
        foreach (var batch in (names ?? []).Chunk(MaxConcurrent))
            await Task.WhenAll(batch.Select(name => remove(name).AsTask())).ConfigureAwait(false);
    }

    private bool IsCacheable(string? key)
    {
        if (!string.IsNullOrWhiteSpace(key) && key.Length <= _options.MaximumKeyLength && !key.AsSpan().ContainsAnyInRange('\0', '\x1F'))
            return true;
        WarnNotCached("its key is empty, has a control character, or is longer than HybridCacheOptions.MaximumKeyLength");
        return false;
    }

    private Request RequestOf(string key, EntrySettings settings, IEnumerable<string>? tags)
    {
        string[] all = [.. (tags ?? []).Distinct(StringComparer.Ordinal)];
        if (all.Any(static tag => string.IsNullOrWhiteSpace(tag) || tag == Generations.Wildcard))
            throw new ArgumentOutOfRangeException(nameof(tags), "A tag must not be empty, and must not be \"*\", which stands for all entries.");
        return new Request(key, Generations.OfKey(key), all, settings, SecondLevel.AcceptsKey(key) && all.All(SecondLevel.AcceptsTag) ? _secondLevel : null);
    }

    private Payload<T>? FindLocal<T>(string key, EntrySettings settings) =>
        settings.Allows(DisableLocalCacheRead) && _memory.TryGetValue(key, out var found) && found is LocalEntry<T> entry && _generations.AreCurrent(entry.Dependencies)
            ? entry.Payload
            : null;

    private void StoreLocal(Request request, LocalEntry entry, byte[]? bytes, TimeSpan lifetime)
    {
        if (request.Settings.Allows(DisableLocalCacheWrite) && lifetime > TimeSpan.Zero && _generations.AreCurrent(entry.Dependencies))
            _memory.Set(request.Key, entry, new MemoryCacheEntryOptions { AbsoluteExpirationRelativeToNow = lifetime, Size = bytes?.Length ?? 0 });
    }

    /// <summary>Returns false if the value is too large to cache. The payload then serves only the callers that wait for it.</summary>
    private bool TrySerialize<T>(T value, out Payload<T> payload, out byte[]? bytes)
    {
        (payload, bytes) = (new Payload<T>(value), null);
        if (value is null)
            return true;
        var (serializer, writer) = (_serializers.Get<T>(), new ArrayBufferWriter<byte>());
        serializer.Serialize(value, writer);
        bytes = writer.WrittenSpan.ToArray();
        payload = new Payload<T>(value, bytes, serializer);
        if (bytes.Length <= _options.MaximumPayloadBytes)
            return true;
        WarnNotCached("its value is larger than HybridCacheOptions.MaximumPayloadBytes");
        return false;
    }

    /// <summary>Removes a key from the L2 cache. The copies that were read from there are invalidated even if that fails, since it may have been done.</summary>
    private async Task RemoveSecondLevelAsync(SecondLevel level, string key, Removal legacyKind)
    {
        try
        {
            await level.RemoveAsync(key, CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            await PublishAsync(_generations.InvalidateAsync(Generations.OfL2Copy(Generations.OfKey(key))), legacyKind, key).ConfigureAwait(false);
        }
    }

    private Task PublishAsync(Task change, Removal legacyKind, string name) => SendAsync(Task.WhenAll(change, _legacyPeers.SendAsync(legacyKind, name)));

    /// <summary>A request that outlives the node must still reach the L2 cache, and must not fail for that reason.</summary>
    private async Task SendAsync(Task sending)
    {
        try
        {
            await sending.ConfigureAwait(false);
        }
        catch (Exception e) when (e is NetworkClosedException or ChannelClosedException or ObjectDisposedException)
        {
            if (_logLimiter.TryPass(nameof(HybridLog.NotSent), out var suppressed))
                HybridLog.NotSent(_logger, suppressed);
        }
    }

    private void OnLegacyGap(PeerId peer)
    {
        HybridLog.MissedInvalidations(_logger, peer);
        _generations.Invalidate(Generations.OfAll);
    }

    private void WarnNotCached(string reason)
    {
        if (_logLimiter.TryPass(reason, out var suppressed))
            HybridLog.NotCached(_logger, reason, suppressed);
    }

    /// <summary>One call that has missed the local cache.</summary>
    /// <param name="Key">The key.</param>
    /// <param name="Id">The id of the key's generation.</param>
    /// <param name="Tags">The tags.</param>
    /// <param name="Settings">The options.</param>
    /// <param name="L2">The L2 cache, or null if there is none or it cannot store this key and these tags.</param>
    private sealed record Request(string Key, ulong Id, string[] Tags, EntrySettings Settings, SecondLevel? L2)
    {
        public IEnumerable<ulong> TagIds => Tags.Select(Generations.OfTag).Append(Generations.OfAll);
    }

    /// <summary>What the memory cache holds for a key.</summary>
    private abstract class LocalEntry(Dependency[] dependencies)
    {
        public Dependency[] Dependencies => dependencies;

        /// <summary>The timestamp at which this server finished writing the value to the L2 cache, or 0.</summary>
        public long WrittenAt { get; set; }
    }

    private sealed class LocalEntry<T>(Payload<T> payload, Dependency[] dependencies) : LocalEntry(dependencies)
    {
        public Payload<T> Payload => payload;
    }
}
