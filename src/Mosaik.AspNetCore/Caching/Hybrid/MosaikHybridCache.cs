using System.Buffers;
using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Collections;
using Mosaik.Hosting;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// A <see cref="HybridCache"/> whose invalidations apply to all servers. Values are stored in each server's <see cref="IMemoryCache"/> and
/// in the optional L2 cache. Every key and tag has a generation, a version number that all servers share (see <see cref="Generations"/>). A
/// value is valid only while the generations of its key and tags are unchanged.
/// </summary>
/// <remarks>
/// <para>
/// The <i>memory cache</i> belongs to one server. The <i>L2 (second-level) cache</i> is an <see cref="IDistributedCache"/>, such as Redis.
/// In addition, two Mosaik collections replicate the generations and the values passed to <c>SetAsync</c> to all servers.
/// </para>
/// <para>
/// A removal has three steps. It invalidates the generation, which takes effect without waiting for the L2 cache. It then updates the L2
/// cache. Finally, it invalidates any old values that servers read from the L2 cache in the meantime.
/// This file handles hits in the memory cache and removals. Other parts of the class handle misses and <c>SetAsync</c>.
/// </para>
/// </remarks>
internal sealed partial class MosaikHybridCache : HybridCache, IAsyncDisposable, IDisposable
{
    private readonly Lock _lock = new();
    private readonly HybridCacheOptions _options;
    private readonly Network _node;
    private readonly IMemoryCache _memory;
    private readonly SecondLevelCache? _secondLevel;
    private readonly SerializerResolver _serializers;
    private readonly Generations _generations;
    private readonly MemoryHandover? _handover; // reuses the entries that a disposed service provider left in _memory
    private readonly SharedValues _sharedValues; // replicates the values passed to SetAsync to all servers
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LogLimiter _logLimiter;

    // The loads in progress (each a SharedLoad<T>), so that concurrent misses for a key share one load.
    private readonly ConcurrentDictionary<(string Key, HybridCacheEntryFlags Flags, Type Type), object> _pendingLoads = new();
    private long _lastTimestamp;
    private bool _hasWarnedOfOpenNetwork;
    private volatile bool _hasUnsentChange;

    public MosaikHybridCache(IServiceProvider services, HybridCacheOptions options, Network node, string name, bool isKeyed = false)
    {
        _options = options;
        _node = node;
        IsKeyed = isKeyed;
        _memory = services.GetRequiredService<IMemoryCache>();
        _serializers = new SerializerResolver(services);
        _time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        _logger = services.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.AspNetCore.Caching") ?? NullLogger.Instance;
        _logLimiter = new LogLimiter(_time, TimeSpan.FromMinutes(1));
        var distributedCache = _options.DistributedCacheServiceKey is { } serviceKey
            ? services.GetRequiredKeyedService<IDistributedCache>(serviceKey)
            : services.GetService<IDistributedCache>();

        // MemoryDistributedCache is not shared, so another server could not remove an entry from it.
        if (distributedCache is not null && distributedCache.GetType() != typeof(MemoryDistributedCache))
            _secondLevel = new SecondLevelCache(distributedCache);

        // The seed differs between servers and between restarts, so that no generation is used twice.
        _generations = new Generations(
            node.Collections.Cache<ulong, ulong>($"hybrid-cache/{name}", new CacheOptions { Format = DatumFormat.Postcard }),
            seed: CacheText.ComputeDigest(FormattableString.Invariant($"{node.Local.Id} {TimeProvider.System.GetUtcNow().UtcTicks}")));

        // The memory cache can outlive a service provider. Its entries can be reused only if no invalidation was missed in between, which
        // requires that there is no other server, and no L2 cache that another process could change.
        if (!isKeyed)
            _handover = new MemoryHandover(_memory, _generations, () => _secondLevel is null && node.Discovery.Driver.InitialSync.IsStandalone);

        // Replicate values only on a private network. Otherwise an unauthorized node could read and forge values that the application
        // assumes are confined to its memory and its L2 cache. If the .NET host has no options for the node, check its transport instead:
        // a KeyedTransport admits only peers that know the network key.
        var isPrivate = services.GetKeyedService<NodeStarter>(MosaikBuilder.RootSection)?.Options is { } nodeOptions
            ? !NodeStarter.AcceptsUnknownPeers(nodeOptions)
            : node.Local.AuthenticatedTransport is KeyedTransport;
        var valueOptions = new CacheOptions { Format = DatumFormat.Postcard, MaxBytes = SharedValues.MaxBytes, AffectsReadiness = false };
        _sharedValues = new SharedValues(isPrivate ? node.Collections.Cache<ulong, byte[]>($"hybrid-cache-values/{name}", valueOptions) : null);
    }

    /// <summary>Whether this hybrid cache is a keyed service, and so shares the memory cache with other hybrid caches.</summary>
    public bool IsKeyed { get; }

    private long NowTicks => _time.GetUtcNow().UtcTicks;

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
        var settings = EntrySettings.Resolve(options, _options.DefaultEntryOptions);
        if (!IsCacheable(key))
            return settings.IsFlagClear(DisableUnderlyingData) ? factory(state, cancellationToken) : default;

        // While a SetAsync call for this key is pending, the memory cache may still hold the old value.
        if (!_pendingSets.ContainsKey(key) && FindInMemory<T>(key, settings) is { } payload)
            return new(payload.Read());
        return GetAfterMissAsync(CreateRequest(key, settings, tags), state, factory, cancellationToken);
    }

    public override async ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (key.Length > _options.MaximumKeyLength)
            return;
        var secondLevel = SecondLevelCache.AcceptsKey(key) ? _secondLevel : null;
        await WaitForPendingSetAsync(key).ConfigureAwait(false);
        _memory.Remove(GetMemoryKey(key));

        // Invalidate before removing the key from the L2 cache. If another server writes an old value to the L2 cache after the removal,
        // that server has already received the invalidation and undoes its write.
        await ChangeGenerationAsync(key, () => _generations.InvalidateAsync(Generations.GetKeyId(key))).ConfigureAwait(false);
        if (secondLevel is not null)
            await RemoveSecondLevelAsync(secondLevel, key).WaitAsync(cancellationToken).ConfigureAwait(false);
        ThrowIfNotSent();
    }

    public override async ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        if (string.IsNullOrWhiteSpace(tag))
            return;
        var id = Generations.GetTagId(tag);
        var secondLevel = SecondLevelCache.AcceptsTag(tag) ? _secondLevel : null;

        // The L2 cache cannot remove entries by tag. MarkRemovedAsync stores the tag's removal time there instead, and readers ignore older
        // entries. That write may be delayed or overwritten, so the time is also replicated directly to all servers.
        var replicateTimeTask = secondLevel is null ? Task.CompletedTask : _generations.RecordRemovalAsync(id, GetNextTimestamp());

        // Invalidate before writing the tag's removal time to the L2 cache. Another server that found no removal time there may
        // concurrently write an older timestamp over the new one. That server then sees the changed generation and records the removal
        // again.
        await WarnIfNodeStoppedAsync(Task.WhenAll(replicateTimeTask, _generations.InvalidateAsync(id))).ConfigureAwait(false);
        if (secondLevel is not null)
            await MarkRemovedAsync(secondLevel, tag).WaitAsync(cancellationToken).ConfigureAwait(false);
        ThrowIfNotSent();
    }

    /// <summary>Invalidates all keys or tags concurrently. The base class would wait for each acknowledgement in turn.</summary>
    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(keys, key => RemoveAsync(key, cancellationToken));

    /// <inheritdoc cref="RemoveAsync(IEnumerable{string}, CancellationToken)"/>
    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        RemoveAllAsync(tags, tag => RemoveByTagAsync(tag, cancellationToken));

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_sharedValues.DisposeAsync().AsTask(), _generations.DisposeAsync().AsTask()).ConfigureAwait(false);
        _handover?.Close();
    }

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private static async ValueTask RemoveAllAsync(IEnumerable<string>? names, Func<string, ValueTask> remove)
    {
        const int MaxConcurrency = 256;
        foreach (var batch in (names ?? []).Chunk(MaxConcurrency))
            await Task.WhenAll(batch.Select(name => remove(name).AsTask())).ConfigureAwait(false);
    }

    private bool IsCacheable(string? key)
    {
        if (!string.IsNullOrWhiteSpace(key) && key.Length <= _options.MaximumKeyLength && !key.AsSpan().ContainsAnyInRange('\0', '\x1F'))
            return true;
        WarnNotCached("its key is empty, has a control character, or is longer than HybridCacheOptions.MaximumKeyLength");
        return false;
    }

    private Request CreateRequest(string key, EntrySettings settings, IEnumerable<string>? tags)
    {
        string[] distinctTags = [.. (tags ?? []).Distinct(StringComparer.Ordinal)];
        if (distinctTags.Any(static tag => string.IsNullOrWhiteSpace(tag) || tag == Generations.Wildcard))
            throw new ArgumentOutOfRangeException(nameof(tags), "A tag must not be empty, and must not be \"*\", which stands for all entries.");
        var isEncodable = SecondLevelCache.AcceptsKey(key) && distinctTags.All(SecondLevelCache.AcceptsTag);
        return new Request(key, Generations.GetKeyId(key), distinctTags, settings, isEncodable, isEncodable ? _secondLevel : null);
    }

    // Keyed hybrid caches share the memory cache but have separate generations. Qualify the key with this instance, or their entries for
    // the same key would keep overwriting each other.
    private object GetMemoryKey(string key)
    {
        if (IsKeyed)
            return Tuple.Create(this, key);
        return key;
    }

    private Payload<T>? FindInMemory<T>(string key, EntrySettings settings)
    {
        if (!settings.IsFlagClear(DisableLocalCacheRead) || !_memory.TryGetValue(GetMemoryKey(key), out var cacheItem))
            return null;
        if (cacheItem is not MemoryEntry<T> entry || !_generations.AreCurrent(entry.Dependencies))
            return null;
        return _handover is null || _handover.CanServe(entry.Epoch) ? entry.Payload : null;
    }

    private void StoreInMemory(Request request, MemoryEntry entry, byte[]? bytes, TimeSpan lifetime)
    {
        entry.Epoch = _handover?.Epoch ?? 0;

        // Check and store under the lock. Otherwise an entry that is invalidated just after the check could overwrite a newer entry.
        lock (_lock)
        {
            if (!request.Settings.IsFlagClear(DisableLocalCacheWrite) || lifetime <= TimeSpan.Zero || !_generations.AreCurrent(entry.Dependencies))
                return;
            var entryOptions = new MemoryCacheEntryOptions { AbsoluteExpirationRelativeToNow = lifetime, Size = bytes?.Length ?? 0 };
            _memory.Set(GetMemoryKey(request.Key), entry, entryOptions);
        }
    }

    private Payload<T> Serialize<T>(T value, out byte[]? bytes)
    {
        bytes = null;
        if (value is null)
            return new Payload<T>(value);
        var serializer = _serializers.Get<T>();
        var writer = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, writer);
        bytes = writer.WrittenSpan.ToArray();
        return new Payload<T>(value, bytes, serializer);
    }

    private Payload<T> Deserialize<T>(byte[]? bytes) => bytes is null
        ? new Payload<T>(default!) // a null value was stored
        : new Payload<T>(_serializers.Get<T>().Deserialize(new ReadOnlySequence<byte>(bytes)), bytes, _serializers.Get<T>());

    /// <summary>Strictly increases, to order this server's entries and tag removals even if the clock is coarse or stopped.</summary>
    private long GetNextTimestamp()
    {
        lock (_lock)
            return _lastTimestamp = Math.Max(_lastTimestamp + 1, NowTicks);
    }

    /// <summary>
    /// Awaits a task that sends a change to other servers. If the node has stopped, logs a warning instead of throwing, so that a request
    /// that outlives the node still updates the L2 cache.
    /// </summary>
    private async Task WarnIfNodeStoppedAsync(Task sendTask)
    {
        try
        {
            await sendTask.ConfigureAwait(false);
        }
        catch (Exception e) when (e is NetworkClosedException or ChannelClosedException or ObjectDisposedException)
        {
            _hasUnsentChange = true;
            _handover?.Revoke(); // an invalidation may be lost, so the next service provider must not reuse the memory cache
            if (_logLimiter.ShouldLog(nameof(HybridLog.NotSent), out var suppressed))
                HybridLog.NotSent(_logger, suppressed);
        }
    }

    /// <summary>Fails a removal or a set after the node has stopped, because other servers would keep the old value.</summary>
    private void ThrowIfNotSent()
    {
        if (_hasUnsentChange && !_node.Discovery.Driver.InitialSync.IsStandalone)
            throw new NetworkClosedException();
    }

    private void WarnNotCached(string reason, Exception? error = null)
    {
        if (_logLimiter.ShouldLog(reason, out var suppressed))
            HybridLog.NotCached(_logger, error, reason, suppressed);
    }

    /// <summary>
    /// The arguments of a <c>SetAsync</c> call, or of a lookup that has missed the memory cache. <c>KeyId</c> identifies the key's generation.
    /// <c>IsEncodable</c> is false, and <c>L2</c> is then null, if the key or a tag cannot be stored outside this process.
    /// </summary>
    private sealed record Request(string Key, ulong KeyId, string[] Tags, EntrySettings Settings, bool IsEncodable, SecondLevelCache? L2)
    {
        public IEnumerable<ulong> TagIds => Tags.Select(Generations.GetTagId).Append(Generations.WildcardId);

        public SecondLevelCache? ReadableL2 => Settings.IsFlagClear(DisableDistributedCacheRead) ? L2 : null;

        public SecondLevelCache? WritableL2 => Settings.IsFlagClear(DisableDistributedCacheWrite) ? L2 : null;

        /// <summary>
        /// Whether the call may read <see cref="SharedValues"/>. The flag for L2 reads decides this if there is an L2 cache, and the flag
        /// for local reads otherwise.
        /// </summary>
        public bool CanReadSharedValues => Settings.IsFlagClear(L2 is null ? DisableLocalCacheRead : DisableDistributedCacheRead);

        /// <summary>
        /// Whether the call may write <see cref="SharedValues"/>. L2 writes must be allowed. Without an L2 cache, so must local writes.
        /// </summary>
        public bool CanWriteSharedValues =>
            IsEncodable && Settings.IsFlagClear(DisableDistributedCacheWrite) && (L2 is not null || Settings.IsFlagClear(DisableLocalCacheWrite));
    }

    /// <summary>An entry of the memory cache. Its dependencies are the generations that its key and tags had when it was loaded.</summary>
    private abstract class MemoryEntry(Dependency[] dependencies)
    {
        public Dependency[] Dependencies => dependencies;

        /// <summary>
        /// The <see cref="MemoryHandover.Epoch"/> when this entry was stored: how often the memory cache had passed from a disposed service
        /// provider to a new provider. A provider with a higher epoch has inherited the entry, and serves it only if no invalidation can
        /// have been missed.
        /// </summary>
        public int Epoch { get; set; }
    }

    private sealed class MemoryEntry<T>(Payload<T> payload, Dependency[] dependencies) : MemoryEntry(dependencies)
    {
        public Payload<T> Payload => payload;
    }
}
