using Mosaik.Postcard;
using Mosaik.Primitives;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>
/// Loads a value after a miss in the memory cache. Concurrent callers share one load. A value has three possible sources: the optional
/// second-level (L2) cache, a "shared value" that <c>SetAsync</c> has replicated from another server, and, if both miss, the factory.
/// <para>
/// Every key and tag has a generation, a cluster-wide version number that changes on invalidation. Before it reads anything, a load records
/// the generations in its <c>Dependencies</c>: the key's first, then the tags'. The value is valid only while they are all current.
/// </para>
/// </content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>
    /// Limits the attempts to load or write a key that is set concurrently. After the last attempt, the key is treated as not cached.
    /// </summary>
    private const int MaxAttempts = 4;

    private async ValueTask<T> GetAfterMissAsync<TState, T>(
        Request request, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, CancellationToken cancellationToken)
    {
        // Match .NET's HybridCache, which does not run the factory in the caller's synchronization context if the call is cancellable or
        // reads an L2 cache.
        var dropsContext = cancellationToken.CanBeCanceled || request.ReadableL2 is not null;
        var callerScheduler = new CallerScheduler(TaskScheduler.Current, dropsContext ? null : SynchronizationContext.Current);
        await WaitForPendingSetAsync(request.Key).ConfigureAwait(false);
        var load = JoinOrStartLoad(request, token => callerScheduler.RunAsync(() => factory(state, token), WarnCallerBlocked));
        return await load.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    private void WarnCallerBlocked(TimeSpan delay)
    {
        if (_logLimiter.ShouldLog(nameof(HybridLog.CallerBlocked), out var suppressed))
            HybridLog.CallerBlocked(_logger, delay, suppressed);
    }

    /// <summary>
    /// Joins the load that is in progress for the key. Starts a new load if there is none, or if the key or a tag has been invalidated
    /// since that load started.
    /// </summary>
    private SharedLoad<T> JoinOrStartLoad<T>(Request request, Func<CancellationToken, ValueTask<T>> factory)
    {
        var id = (request.Key, request.Settings.Flags, typeof(T));
        while (true)
        {
            _pendingLoads.TryGetValue(id, out var existing);
            if (existing is SharedLoad<T> runningLoad && _generations.AreCurrent(runningLoad.Dependencies) && runningLoad.TryJoin())
                return runningLoad;
            var load = new SharedLoad<T>();
            var isRegistered = existing is null ? _pendingLoads.TryAdd(id, load) : _pendingLoads.TryUpdate(id, load, existing);
            if (!isRegistered)
                continue;
            _ = RunAsync(load);
            return load;
        }

        // Never throws: every outcome is reported through the load's Result.
        async Task RunAsync(SharedLoad<T> load)
        {
            try
            {
                var payload = await LoadAsync(load, request, factory).ConfigureAwait(false);
                _pendingLoads.TryRemove(new(id, load));
                load.Result.TrySetResult(payload);
            }
            catch (Exception e)
            {
                _pendingLoads.TryRemove(new(id, load));
                load.Result.TrySetException(e);
            }
        }
    }

    private async Task<Payload<T>> LoadAsync<T>(SharedLoad<T> load, Request request, Func<CancellationToken, ValueTask<T>> factory)
    {
        var settings = request.Settings;
        var mayRunFactory = settings.IsFlagClear(DisableUnderlyingData); // otherwise a miss returns the default value
        if (request.ReadableL2 is null && !mayRunFactory && _generations.IsKnownAbsent(request.KeyId))
            return new Payload<T>(default!); // a key without a generation has no shared value
        ulong[] keyAndTagIds = [request.KeyId, .. request.TagIds];

        // Look for an existing value. Repeat the search if a concurrent SetAsync has given the key a new generation.
        for (var attempt = 1; ; attempt++)
        {
            // A value read from L2 depends on one more generation, which changes when the L2 entry is replaced or removed.
            var lookupIds = request.ReadableL2 is null ? keyAndTagIds : keyAndTagIds.Append(Generations.GetL2CopyId(request.KeyId));
            load.Dependencies = await _generations.AcquireAsync(lookupIds, settings.LocalExpiration).ConfigureAwait(false);

            // SetAsync or another load may have stored a value since the caller's lookup.
            await WaitForPendingSetAsync(request.Key).ConfigureAwait(false);
            var existing = FindInMemory<T>(request.Key, settings) ?? await FindRemoteAsync(load, request).ConfigureAwait(false);
            if (existing is not null)
                return existing;
            if (attempt == MaxAttempts || !WasSetSince(keyGeneration: load.Dependencies[0]))
                break;
        }

        if (!mayRunFactory)
            return new Payload<T>(default!); // a miss

        // Run the factory. Its value depends only on the key and the requested tags.
        var dependencies = load.Dependencies[..keyAndTagIds.Length];
        load.Dependencies = dependencies;
        var keyGeneration = dependencies[0];

        // For each tag, L2 stores a "mark": a time before which entries with that tag are invalid. A missing mark also invalidates them, so
        // write the missing marks. Await only the choice of their times, which must precede createdAt. The writes run in the background.
        if (request.WritableL2 is not null)
            _ = await StartRestoringMarksAsync(request.WritableL2, request, tagGenerations: dependencies[1..]).ConfigureAwait(false);
        var createdAt = GetNextTimestamp();
        var value = await factory(load.Token).ConfigureAwait(false);
        var writesLocalCache = settings.IsFlagClear(DisableLocalCacheWrite);
        if (Payload<T>.IsImmutable && request.WritableL2 is null && !writesLocalCache)
            return new Payload<T>(value); // the value is neither cached nor copied, so skip the serialization

        // Store the value in memory and in L2.
        var payload = Serialize(value, out var bytes);
        StoreInMemory(request, new MemoryEntry<T>(payload, dependencies), bytes, settings.LocalExpiration);
        if (request.WritableL2 is { } secondLevel && FitsSecondLevel(bytes) && _generations.AreCurrent(dependencies))
        {
            var entry = new StoredEntry(createdAt, NowTicks + settings.Expiration.Ticks, request.Tags, bytes);
            await AnnounceAsync(keyGeneration, entry).ConfigureAwait(false);
            _ = RunBackgroundWriteAsync(() => WriteSecondLevelAsync(secondLevel, request.Key, entry, keyGeneration, isReplacement: false));
        }

        // A call that disables cache reads but not writes is a forced refresh. Remove the shared value of an earlier SetAsync, or it would
        // be served again after the refreshed value expires.
        var writesCache = request.L2 is null ? writesLocalCache : settings.IsFlagClear(DisableDistributedCacheWrite);
        if (!request.CanReadSharedValues && writesCache)
            await WarnIfNodeStoppedAsync(_sharedValues.RemoveAsync(keyGeneration)).ConfigureAwait(false);
        return payload;
    }

    // Whether SetAsync has replaced the key's generation. MayHaveValue distinguishes a set from an invalidation.
    private bool WasSetSince(Dependency keyGeneration) =>
        _generations.Find(keyGeneration.Id) is { MayHaveValue: true } current && current != keyGeneration;

    /// <summary>Returns the L2 entry or the shared value, whichever is newer. A value that cannot be deserialized causes a miss.</summary>
    private async Task<Payload<T>?> FindRemoteAsync<T>(SharedLoad<T> load, Request request)
    {
        var generation = load.Dependencies[0];

        // Skip shared values that this server set itself: once its memory cache has evicted such a value, the lookup must miss. Also skip the
        // value of a generation that was invalidated while the load acquired its dependencies, because a later caller may have joined then.
        var mayUseSharedValue = request.CanReadSharedValues && !_generations.IsCreatedLocally(generation) && _generations.IsCurrent(generation);
        var entry = request.ReadableL2 is { } secondLevel ? await ReadSecondLevelAsync(secondLevel, load, request).ConfigureAwait(false) : null;
        try
        {
            var sharedValue = mayUseSharedValue ? await _sharedValues.FindAsync(generation, request.Key).ConfigureAwait(false) : null;
            var isL2UpToDate = entry is not null && sharedValue is not null && entry.CreatedAt >= sharedValue.Entry.CreatedAt;
            if (sharedValue is not null && !isL2UpToDate && sharedValue.TypeDigest == SharedValue.GetTypeDigest<T>())
            {
                load.Dependencies = [.. load.Dependencies, .. sharedValue.TagGenerations];
                if (!_generations.AreCurrent(sharedValue.TagGenerations))
                    return null;
                entry = sharedValue.Entry;
            }

            if (entry is null || entry.ExpiresAt <= NowTicks)
                return null;
            var payload = Deserialize<T>(entry.Value);

            // The value may come from another release of the application, and a lenient serializer would silently read it incompletely. An
            // application without an L2 cache is not prepared for that, so verify that the value round-trips.
            if (request.L2 is null)
            {
                Serialize(payload.Read(), out var bytes);
                if (!bytes.AsSpan().SequenceEqual(entry.Value))
                    throw new InvalidDataException($"The value changes when it is deserialized as {typeof(T).GetDisplayName()}.");
            }

            var lifetime = TimeSpan.FromTicks(entry.ExpiresAt - NowTicks);
            StoreInMemory(request, new MemoryEntry<T>(payload, load.Dependencies), entry.Value, TimeMath.Min(request.Settings.LocalExpiration, lifetime));
            return payload;
        }
        catch (Exception e)
        {
            WarnNotCached("the value of another server or of the L2 cache cannot be deserialized", e);
            return null;
        }
    }
}
