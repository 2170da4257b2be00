using System.Buffers;
using Mosaik.Waiting;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>Loading a value after a local miss, and writing it to the L2 cache.</content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>While the L2 cache is stalled, further values of factories are not written to it.</summary>
    private const int MaxBackgroundWrites = 4096;

    /// <summary>A server of the first releases removes a key from the L2 cache before it sends the invalidation, at most this much earlier.</summary>
    private static readonly TimeSpan MaxLegacyDelay = TimeSpan.FromSeconds(10);

    private int _backgroundWrites;

    /// <summary>Joins the load that is in progress, unless its key or a tag was invalidated after it started.</summary>
    private Flight<T> Join<TState, T>(Request request, TState state, Func<TState, CancellationToken, ValueTask<T>> factory)
    {
        var id = (request.Key, request.Settings.Flags, typeof(T));
        while (true)
        {
            if (_flights.TryGetValue(id, out var found) && found is Flight<T> running && _generations.AreCurrent(running.Dependencies) && running.TryJoin())
                return running;
            var flight = new Flight<T>();
            if (found is null ? !_flights.TryAdd(id, flight) : !_flights.TryUpdate(id, flight, found))
                continue;
            _ = RunAsync(flight);
            return flight;
        }

        // It reports every outcome through the flight.
        async Task RunAsync(Flight<T> flight)
        {
            try
            {
                var payload = await LoadAsync(flight, request, state, factory).ConfigureAwait(false);
                _flights.TryRemove(new(id, flight));
                flight.Result.TrySetResult(payload);
            }
            catch (Exception e)
            {
                _flights.TryRemove(new(id, flight));
                flight.Result.TrySetException(e);
            }
        }
    }

    private async Task<Payload<T>> LoadAsync<TState, T>(Flight<T> flight, Request request, TState state, Func<TState, CancellationToken, ValueTask<T>> factory)
    {
        var settings = request.Settings;
        var readable = settings.Allows(DisableDistributedCacheRead) ? request.L2 : null;
        if (readable is null && !settings.Allows(DisableUnderlyingData))
            return new Payload<T>(default!); // the contract of this flag
        IEnumerable<ulong> ids = readable is null ? [request.Id, .. request.TagIds] : [request.Id, .. request.TagIds, Generations.OfL2Copy(request.Id)];
        var dependencies = flight.Dependencies = await _generations.AcquireAsync(ids, settings.LocalExpiration, flight.Token).ConfigureAwait(false);

        // Another flight may have finished between the caller's lookup and the start of this one.
        if (FindLocal<T>(request.Key, settings) is { } local)
            return local;
        if (readable is not null)
        {
            if (await ReadSecondLevelAsync(readable, flight, request).ConfigureAwait(false) is { } stored)
                return stored;
            dependencies = flight.Dependencies = dependencies[..^1];
        }

        if (!settings.Allows(DisableUnderlyingData))
            return new Payload<T>(default!); // the contract of this flag
        var createdAt = Now;
        if (!TrySerialize(await factory(state, flight.Token).ConfigureAwait(false), out var payload, out var bytes))
            return payload;
        StoreLocal(request, new LocalEntry<T>(payload, dependencies), bytes, settings.LocalExpiration);
        if (request.L2 is { } writable && settings.Allows(DisableDistributedCacheWrite) && _generations.AreCurrent(dependencies))
            RunInBackground(() => WriteSecondLevelAsync(writable, request, createdAt, bytes, dependencies[0], isReplacement: false));
        return payload;
    }

    /// <summary>An L2 cache that fails, or holds a value that cannot be deserialized, causes a miss.</summary>
    private async Task<Payload<T>?> ReadSecondLevelAsync<T>(SecondLevel level, Flight<T> flight, Request request)
    {
        try
        {
            if (await level.ReadAsync(request.Key, flight.Token).ConfigureAwait(false) is not { } entry || entry.ExpiresAt <= Now
                || entry.Value?.Length > _options.MaximumPayloadBytes)
            {
                return null;
            }

            // The generations come first, so that a tag removal whose mark is not yet written invalidates this copy afterwards.
            var otherTags = entry.Tags.Except(request.Tags, StringComparer.Ordinal).Select(Generations.OfTag);
            flight.Dependencies =
                [.. flight.Dependencies, .. await _generations.AcquireAsync(otherTags, request.Settings.LocalExpiration, flight.Token).ConfigureAwait(false)];
            if (await level.IsRemovedAsync(entry, flight.Token).ConfigureAwait(false))
                return null;
            var serializer = _serializers.Get<T>();
            var payload = entry.Value is { } bytes
                ? new Payload<T>(serializer.Deserialize(new ReadOnlySequence<byte>(bytes)), bytes, serializer)
                : new Payload<T>(default!); // a null value was stored
            var lifetime = EntrySettings.Min(request.Settings.LocalExpiration, TimeSpan.FromTicks(entry.ExpiresAt - Now));
            StoreLocal(request, new LocalEntry<T>(payload, flight.Dependencies), entry.Value, lifetime);
            return payload;
        }
        catch (Exception e) when (!flight.Token.IsCancellationRequested)
        {
            WarnSecondLevelFailed(e);
            return null;
        }
    }

    /// <summary>Writes a value, and removes it again if its key was invalidated meanwhile. The marks of tags apply to a late write by themselves.</summary>
    private async Task WriteSecondLevelAsync(SecondLevel level, Request request, long createdAt, byte[]? bytes, Dependency key, bool isReplacement)
    {
        var lifetime = request.Settings.Expiration;
        try
        {
            await level.WriteAsync(request.Key, new StoredEntry(createdAt, Now + lifetime.Ticks, request.Tags, bytes), lifetime, CancellationToken.None)
                .ConfigureAwait(false);
            if (_memory.TryGetValue(request.Key, out var found) && found is LocalEntry entry)
                entry.WrittenAt = _time.GetTimestamp();
        }
        catch (Exception e)
        {
            WarnSecondLevelFailed(e);
        }

        // Also after a failure, since the write may have been applied.
        if (!_generations.IsCurrent(key))
            await RemoveSecondLevelAsync(level, request.Key, Removal.Replaced).ConfigureAwait(false);
        else if (isReplacement)
            await PublishAsync(_generations.InvalidateAsync(Generations.OfL2Copy(request.Id)), Removal.Replaced, request.Key).ConfigureAwait(false);
    }

    private void OnLegacyInvalidation(Removal kind, string name)
    {
        _generations.Invalidate(kind == Removal.Tag ? Generations.OfTag(name) : Generations.OfKey(name));
        if (kind == Removal.Key && _secondLevel is { } level && _memory.TryGetValue(name, out var found)
            && found is LocalEntry { WrittenAt: not 0 and var writtenAt } && _time.GetElapsedTime(writtenAt) < MaxLegacyDelay)
        {
            _memory.Remove(name);
            RunInBackground(() => RemoveSecondLevelAsync(level, name, Removal.Replaced));
        }
    }

    private void RunInBackground(Func<Task> write) => _ = TaskScheduler.Default.StartForApplication(async () =>
    {
        try
        {
            if (Interlocked.Increment(ref _backgroundWrites) > MaxBackgroundWrites)
                WarnNotCached("too many writes to the L2 cache are pending. The entry is only in this server's memory");
            else
                await write().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            WarnSecondLevelFailed(e);
        }
        finally
        {
            Interlocked.Decrement(ref _backgroundWrites);
        }
    });

    private void WarnSecondLevelFailed(Exception error)
    {
        if (_logLimiter.TryPass(nameof(HybridLog.SecondLevelFailed), out var suppressed))
            HybridLog.SecondLevelFailed(_logger, error, suppressed);
    }
}
