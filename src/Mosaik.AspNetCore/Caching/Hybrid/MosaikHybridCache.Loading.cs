using Mosaik.Postcard;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>Loading a value after a local miss.</content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>Limits the attempts to load or write a key that is set concurrently. The key is then treated as not cached.</summary>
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
        if (_logLimiter.TryPass(nameof(HybridLog.CallerBlocked), out var suppressed))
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
            if (_loads.TryGetValue(id, out var found) && found is SharedLoad<T> running && _generations.AreCurrent(running.Dependencies) && running.TryJoin())
                return running;
            var load = new SharedLoad<T>();
            if (found is null ? !_loads.TryAdd(id, load) : !_loads.TryUpdate(id, load, found))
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
                _loads.TryRemove(new(id, load));
                load.Result.TrySetResult(payload);
            }
            catch (Exception e)
            {
                _loads.TryRemove(new(id, load));
                load.Result.TrySetException(e);
            }
        }
    }

    private async Task<Payload<T>> LoadAsync<T>(SharedLoad<T> load, Request request, Func<CancellationToken, ValueTask<T>> factory)
    {
        var (settings, attempts) = (request.Settings, 0);
        if (request.ReadableL2 is null && !settings.Allows(DisableUnderlyingData) && _generations.IsKnownAbsent(request.Id))
            return new Payload<T>(default!); // DisableUnderlyingData returns the default on a miss
        ulong[] ids = [request.Id, .. request.TagIds];
        do
        {
            load.Dependencies = await _generations
                .AcquireAsync(request.ReadableL2 is null ? ids : ids.Append(Generations.L2CopyId(request.Id)), settings.LocalExpiration).ConfigureAwait(false);

            // SetAsync or another load may have stored a value since the caller's lookup.
            await WaitForPendingSetAsync(request.Key).ConfigureAwait(false);
            if ((FindLocal<T>(request.Key, settings) ?? await FindRemoteAsync(load, request).ConfigureAwait(false)) is { } found)
                return found;
        }
        while (++attempts < MaxAttempts && _generations.Find(request.Id) is { MayHaveValue: true } current && current != load.Dependencies[0]);

        if (!settings.Allows(DisableUnderlyingData))
            return new Payload<T>(default!); // DisableUnderlyingData returns the default on a miss
        var dependencies = load.Dependencies = load.Dependencies[..ids.Length];
        if (request.WritableL2 is not null)
            _ = await StartRestoringMarksAsync(request.WritableL2, request, dependencies[1..]).ConfigureAwait(false);
        var createdAt = NextTime();
        var value = await factory(load.Token).ConfigureAwait(false);
        if (Payload<T>.IsImmutable && request.WritableL2 is null && !settings.Allows(DisableLocalCacheWrite))
            return new Payload<T>(value);
        var payload = Serialize(value, out var bytes);
        StoreLocal(request, new LocalEntry<T>(payload, dependencies), bytes, settings.LocalExpiration);
        if (request.WritableL2 is { } secondLevel && FitsSecondLevel(bytes) && _generations.AreCurrent(dependencies))
        {
            var entry = new StoredEntry(createdAt, Now + settings.Expiration.Ticks, request.Tags, bytes);
            _ = RunBoundedAsync(() => WriteSecondLevelAsync(secondLevel, request.Key, entry, dependencies[0], isReplacement: false));
        }

        // This call skipped the cache read to force a refresh. Remove the value that an earlier SetAsync replicated, or it would be served
        // again after the refreshed value expires.
        if (!request.ReadsShared && settings.Allows(request.L2 is null ? DisableLocalCacheWrite : DisableDistributedCacheWrite))
            await SendAsync(_values.RemoveAsync(dependencies[0])).ConfigureAwait(false);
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
            if (request.ReadsShared && !_generations.IsOwn(generation) && await _values.FindAsync(generation, request.Key).ConfigureAwait(false) is { } shared
                && !(entry?.CreatedAt >= shared.Entry.CreatedAt) && shared.Type == SharedValue.TypeOf<T>())
            {
                if (!_generations.AreCurrent(shared.Tags))
                    return null;
                (entry, load.Dependencies) = (shared.Entry, [.. load.Dependencies, .. shared.Tags]);
            }

            if (entry is null || entry.ExpiresAt <= Now)
                return null;
            var payload = Deserialize<T>(entry.Value);

            // The value may come from another release of the application, and a lenient serializer would silently read it incompletely. An
            // application without an L2 cache is not prepared for that, so verify that the value round-trips.
            if (request.L2 is null)
            {
                Serialize(payload.Read(), out var bytes);
                if (!bytes.AsSpan().SequenceEqual(entry.Value))
                    throw new InvalidDataException($"The value changes when it is deserialized as {typeof(T).DisplayName()}.");
            }

            var lifetime = TimeSpan.FromTicks(entry.ExpiresAt - Now);
            StoreLocal(request, new LocalEntry<T>(payload, load.Dependencies), entry.Value, EntrySettings.Min(request.Settings.LocalExpiration, lifetime));
            return payload;
        }
        catch (Exception e)
        {
            WarnNotCached("the value of another server or of the L2 cache cannot be deserialized", e);
            return null;
        }
    }
}
