using Mosaik.Postcard;
using Mosaik.Primitives;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

// A generation is the version number of a key or tag. A cached value is valid only while the generations that it depends on are current.
/// <content>Loading a value after a local miss. A load's <c>Dependencies</c> start with the key's generation, then the tags'.</content>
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
        var caller = new CallerScheduler(TaskScheduler.Current, cancellationToken.CanBeCanceled || request.ReadableL2 is not null ? null : SynchronizationContext.Current);
        await WaitForPendingSetAsync(request.Key).ConfigureAwait(false);
        return await JoinOrStartLoad(request, token => caller.RunAsync(() => factory(state, token), WarnCallerBlocked)).WaitAsync(cancellationToken).ConfigureAwait(false);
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
            if (_pendingLoads.TryGetValue(id, out var existing) && existing is SharedLoad<T> runningLoad && _generations.AreCurrent(runningLoad.Dependencies) && runningLoad.TryJoin())
                return runningLoad;
            var load = new SharedLoad<T>();
            if (existing is null ? !_pendingLoads.TryAdd(id, load) : !_pendingLoads.TryUpdate(id, load, existing))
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
        var (settings, attemptCount) = (request.Settings, 0);
        if (request.ReadableL2 is null && !settings.IsFlagClear(DisableUnderlyingData) && _generations.IsKnownAbsent(request.KeyId))
            return new Payload<T>(default!); // DisableUnderlyingData returns the default on a miss
        ulong[] ids = [request.KeyId, .. request.TagIds];
        do
        {
            load.Dependencies = await _generations
                .AcquireAsync(request.ReadableL2 is null ? ids : ids.Append(Generations.GetL2CopyId(request.KeyId)), settings.LocalExpiration).ConfigureAwait(false);

            // SetAsync or another load may have stored a value since the caller's lookup.
            await WaitForPendingSetAsync(request.Key).ConfigureAwait(false);
            if ((FindLocal<T>(request.Key, settings) ?? await FindRemoteAsync(load, request).ConfigureAwait(false)) is { } existing)
                return existing;
        }
        while (++attemptCount < MaxAttempts && _generations.Find(request.KeyId) is { MayHaveValue: true } currentGeneration && currentGeneration != load.Dependencies[0]);

        if (!settings.IsFlagClear(DisableUnderlyingData))
            return new Payload<T>(default!); // DisableUnderlyingData returns the default on a miss
        var dependencies = load.Dependencies = load.Dependencies[..ids.Length]; // keep only the key and the requested tags
        // A tag's mark is the L2 record of its last removal. Restore missing marks first, so that the new entry is newer than they are.
        if (request.WritableL2 is not null)
            _ = await StartRestoringMarksAsync(request.WritableL2, request, dependencies[1..]).ConfigureAwait(false);
        var createdAt = GetNextTimestamp();
        var value = await factory(load.Token).ConfigureAwait(false);
        if (Payload<T>.IsImmutable && request.WritableL2 is null && !settings.IsFlagClear(DisableLocalCacheWrite))
            return new Payload<T>(value);
        var payload = Serialize(value, out var bytes);
        StoreLocal(request, new LocalEntry<T>(payload, dependencies), bytes, settings.LocalExpiration);
        if (request.WritableL2 is { } secondLevel && FitsSecondLevel(bytes) && _generations.AreCurrent(dependencies))
        {
            var entry = new StoredEntry(createdAt, NowTicks + settings.Expiration.Ticks, request.Tags, bytes);
            _ = RunBackgroundWriteAsync(() => WriteSecondLevelAsync(secondLevel, request.Key, entry, dependencies[0], isReplacement: false));
        }

        // This call skipped the cache read to force a refresh. Remove the value that an earlier SetAsync replicated, or it would be served
        // again after the refreshed value expires.
        if (!request.CanReadSharedValues && settings.IsFlagClear(request.L2 is null ? DisableLocalCacheWrite : DisableDistributedCacheWrite))
            await WarnIfNodeStoppedAsync(_sharedValues.RemoveAsync(dependencies[0])).ConfigureAwait(false);
        return payload;
    }

    /// <summary>
    /// Looks up both the L2 entry and the value that another server has set, and returns whichever is newer. A value that cannot be
    /// deserialized causes a miss.
    /// </summary>
    private async Task<Payload<T>?> FindRemoteAsync<T>(SharedLoad<T> load, Request request)
    {
        var generation = load.Dependencies[0];
        var entry = request.ReadableL2 is { } secondLevel ? await ReadSecondLevelAsync(secondLevel, load, request).ConfigureAwait(false) : null;
        try
        {
            // Skip replicated values that this server set itself: once its memory cache has evicted such a value, the lookup must miss.
            if (request.CanReadSharedValues && !_generations.IsCreatedLocally(generation) && await _sharedValues.FindAsync(generation, request.Key).ConfigureAwait(false) is { } sharedValue
                && !(entry?.CreatedAt >= sharedValue.Entry.CreatedAt) && sharedValue.TypeDigest == SharedValue.GetTypeDigest<T>())
            {
                if (!_generations.AreCurrent(sharedValue.TagGenerations))
                    return null;
                (entry, load.Dependencies) = (sharedValue.Entry, [.. load.Dependencies, .. sharedValue.TagGenerations]);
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
            StoreLocal(request, new LocalEntry<T>(payload, load.Dependencies), entry.Value, TimeMath.Min(request.Settings.LocalExpiration, lifetime));
            return payload;
        }
        catch (Exception e)
        {
            WarnNotCached("the value of another server or of the L2 cache cannot be deserialized", e);
            return null;
        }
    }
}
