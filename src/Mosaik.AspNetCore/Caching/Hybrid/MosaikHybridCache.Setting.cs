using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Hybrid;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>
/// <para>Implements <c>SetAsync</c>, which replaces a value on all servers. Every key and tag has a <i>generation</i>, a cluster-wide version
/// number. A cached value is valid only while its generations are current, so a new generation of the key invalidates all old copies.</para>
/// <para>The new value is stored in up to three places: this server's memory, <see cref="SharedValues"/> (replicated to all servers), and
/// the application's optional distributed cache (L2, the second level).</para>
/// </content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>
    /// For each key, the most recent <c>SetAsync</c> call that has not taken effect on this server yet. Later operations on the key wait
    /// for that call.
    /// </summary>
    private readonly ConcurrentDictionary<string, Completion> _pendingSets = new(StringComparer.Ordinal);

    /// <summary>
    /// Sets a value. As in .NET's HybridCache, a cancelled call still replaces the old value, and the method does not throw on cancellation
    /// or on a serialization failure.
    /// </summary>
    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (!IsCacheable(key))
            return;
        var request = CreateRequest(key, EntrySettings.Resolve(options, _options.DefaultEntryOptions), tags);

        // 1. Serialize the value, and decide where to store it. If serialization fails, the old value is only invalidated.
        Payload<T>? payload = null;
        byte[]? bytes = null;
        try
        {
            payload = Serialize(value, out bytes);
        }
        catch (Exception e)
        {
            WarnNotCached("its value cannot be serialized", e);
        }

        if (request.CanWriteSharedValues && !_sharedValues.IsEnabled && !Interlocked.Exchange(ref _hasWarnedOfOpenNetwork, true))
            HybridLog.OpenNetwork(_logger); // values are not replicated in a network that accepts unknown peers

        // CanWriteSharedValues also decides whether the value may be stored in L2.
        var isSharingAllowed = payload is not null && request.CanWriteSharedValues;
        var shouldStoreInL2 = isSharingAllowed && request.L2 is not null && FitsSecondLevel(bytes);
        var willShareValue = shouldStoreInL2 || (isSharingAllowed && _sharedValues.IsEnabled && SurvivesSerialization(value, bytes));
        var generation = _generations.Create(request.KeyId, willShareValue);

        // 2. Queue behind the previous set of this key, so that the sets take effect in order.
        var pendingSet = new Completion();
        var restoreMarksTask = Task.CompletedTask;
        Task publishTask;
        ValueTask previousSet;
        StoredEntry entry;
        lock (_lock)
        {
            previousSet = WaitForPendingSetAsync(key);
            _pendingSets[key] = pendingSet;
        }

        try
        {
            await previousSet.ConfigureAwait(false);
            var tagGenerations = await _generations.AcquireAsync(request.TagIds, request.Settings.LocalExpiration).ConfigureAwait(false);

            // An L2 entry is valid only if, for each of its tags, L2 holds an older invalidation time (a "mark"). Write the missing marks,
            // and choose their times before the entry's timestamp. WritableL2 is null without L2, or if the call disables L2 writes.
            if (request.WritableL2 is not null)
                restoreMarksTask = await StartRestoringMarksAsync(request.WritableL2, request, tagGenerations).ConfigureAwait(false);
            var lifetime = shouldStoreInL2 ? request.Settings.Expiration : request.Settings.LocalExpiration;
            entry = new StoredEntry(GetNextTimestamp(), NowTicks + lifetime.Ticks, request.Tags, bytes);

            // 3. Share the value, publish the new generation to invalidate the old value everywhere, and store the value in local memory.
            // If L2 stores the value, the shared copy is needed only briefly: a server whose slow write has overwritten the value in L2
            // uses the copy to put it back.
            var sharedLifetime = shouldStoreInL2 ? Generations.RaceWindow : lifetime;
            var shareTask = willShareValue
                ? _sharedValues.AddAsync(generation, key, new SharedValue(SharedValue.GetTypeDigest<T>(), tagGenerations, entry), sharedLifetime)
                : Task.CompletedTask;
            var announceTask = AnnounceAsync(generation, shouldStoreInL2 ? entry : null);
            publishTask = ChangeGenerationAsync(
                key, () => Task.WhenAll(shareTask, announceTask, _generations.ReplaceAsync(generation, request.Settings.LocalExpiration)));
            if (payload is not null)
                StoreInMemory(request, new MemoryEntry<T>(payload, [generation, .. tagGenerations]), bytes, request.Settings.LocalExpiration);
        }
        finally
        {
            _pendingSets.TryRemove(new(key, pendingSet));
            pendingSet.TrySetResult();
        }

        // 4. Once the generation is published, update L2.
        await publishTask.ConfigureAwait(false);
        if (request.WritableL2 is { } secondLevel)
        {
            var l2Entry = willShareValue ? entry : null; // null removes the old value
            var writeTask = AwaitAndLogFailureAsync(WriteSecondLevelAsync(secondLevel, key, l2Entry, generation, isReplacement: true));

            // Both tasks log their failures, so only the cancellation is suppressed.
            await Task.WhenAll(restoreMarksTask, writeTask).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        ThrowIfNotSent();
    }

    private ValueTask WaitForPendingSetAsync(string key) =>
        _pendingSets.TryGetValue(key, out var pendingSet) ? pendingSet.WaitAsync(CancellationToken.None) : default;

    /// <summary>Changes the generation of a key on all servers, and then removes the replicated value of the previous generation.</summary>
    private async Task ChangeGenerationAsync(string key, Func<Task> change)
    {
        var previousGeneration = _generations.Find(Generations.GetKeyId(key));
        await WarnIfNodeStoppedAsync(change()).ConfigureAwait(false);
        _ = WarnIfNodeStoppedAsync(_sharedValues.RemoveAsync(previousGeneration));
    }

    /// <summary>
    /// Checks that an immutable value equals its deserialized copy. Without an L2 cache, .NET's HybridCache never deserializes immutable
    /// values, so an application may cache types whose fields the serializer ignores.
    /// </summary>
    private bool SurvivesSerialization<T>(T value, byte[]? bytes)
    {
        const string Reason = "its immutable value does not equal its deserialized copy. The entry is only in this server's memory";
        try
        {
            if (!Payload<T>.IsImmutable || EqualityComparer<T>.Default.Equals(value, Deserialize<T>(bytes).Read()))
                return true;
            WarnNotCached(Reason);
        }
        catch (Exception e)
        {
            WarnNotCached(Reason, e);
        }

        return false;
    }
}
