using System.Collections.Concurrent;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>
/// Keeping the L2 cache consistent with the generations. The L2 cache has no compare-and-swap, so after each write the writer checks
/// whether the generation has changed, and repairs the entry if necessary. A tag's mark is the L2 record of when the tag was last removed.
/// </content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>Writes beyond this limit are skipped, so that they do not pile up while the L2 cache is stalled.</summary>
    private const int MaxBackgroundWrites = 4096;

    /// <summary>The longest time from a legacy server's L2 removal to its invalidation message (see <see cref="LegacyPeers"/>).</summary>
    private static readonly TimeSpan MaxLegacyDelay = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan RepairDelay = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, bool> _delayedRepairs = new(StringComparer.Ordinal);
    private int _backgroundWrites;

    /// <summary>Reads a valid entry from the L2 cache. A failure is treated as a miss.</summary>
    private async Task<StoredEntry?> ReadSecondLevelAsync<T>(SecondLevel secondLevel, SharedLoad<T> load, Request request)
    {
        try
        {
            if (await secondLevel.ReadAsync(request.Key, load.Token).ConfigureAwait(false) is not { } entry || entry.ExpiresAt <= Now
                || entry.Value?.Length > _options.MaximumPayloadBytes)
            {
                return null;
            }

            // Acquire the tags' generations before reading their marks. A concurrent tag removal that has not written its mark yet then
            // still invalidates this copy through the generation.
            var otherTags = entry.Tags.Except(request.Tags, StringComparer.Ordinal).Select(Generations.TagId);
            load.Dependencies = [.. load.Dependencies, .. await _generations.AcquireAsync(otherTags, request.Settings.LocalExpiration).ConfigureAwait(false)];
            var valid = await Task.WhenAll(entry.Tags.Append(Generations.Wildcard).Select(async tag =>
                await secondLevel.ReadMarkAsync(tag, load.Token).ConfigureAwait(false) is { } mark
                && entry.CreatedAt > Math.Max(mark, _generations.RecentRemovalOf(Generations.TagId(tag))))).ConfigureAwait(false);
            return Array.TrueForAll(valid, static isValid => isValid) ? entry : null;
        }
        catch (Exception e) when (!load.Token.IsCancellationRequested)
        {
            WarnSecondLevelFailed(e);
            return null;
        }
    }

    /// <summary>
    /// Starts to write the tag marks that are missing from the L2 cache. The caller must await the outer task before choosing an entry's
    /// creation time, so that the entry is newer than the marks. The inner task completes when the writes have finished.
    /// </summary>
    private async Task<Task> StartRestoringMarksAsync(SecondLevel secondLevel, Request request, Dependency[] generations)
    {
        var times = await Task.WhenAll(generations.Select(tag => _generations.AgreeOnTimeAsync(tag, NextTime()))).ConfigureAwait(false);
        var now = NextTime(); // another server's clock may be ahead
        return RunBoundedAsync(() => Task.WhenAll(request.Tags.Append(Generations.Wildcard).Select(async (tag, i) =>
        {
            if (await secondLevel.ReadMarkAsync(tag, CancellationToken.None).ConfigureAwait(false) is not null || !_generations.IsCurrent(generations[i]))
                return;
            await LogFailureAsync(secondLevel.RestoreMarkAsync(tag, Math.Min(times[i], now), request.Settings.Expiration)).ConfigureAwait(false);

            // The write may have overwritten the mark of a concurrent removal.
            if (!_generations.IsCurrent(generations[i]))
                await MarkRemovedAsync(secondLevel, tag).ConfigureAwait(false);
        })));
    }

    private async Task MarkRemovedAsync(SecondLevel secondLevel, string tag)
    {
        try
        {
            await secondLevel.RemoveTagAsync(tag, NextTime()).ConfigureAwait(false);
        }
        finally
        {
            await SendAsync(_generations.InvalidateAsync(Generations.TagId(tag))).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Writes an entry, or removes the key if the entry is null. If the key's generation has changed meanwhile, the write may have
    /// overwritten a newer value. The method then writes the current generation's value, or removes the key if that generation has no
    /// value. Tag removals need no such repair, because a mark also invalidates an older entry that is written late.
    /// </summary>
    private async Task WriteSecondLevelAsync(SecondLevel secondLevel, string key, StoredEntry? entry, Dependency generation, bool isReplacement)
    {
        for (var attempt = 1; ; attempt++)
        {
            // Check the generation even if the write fails, because the L2 cache may still have applied it.
            await LogFailureAsync(secondLevel.WriteAsync(key, entry?.Value?.Length > _options.MaximumPayloadBytes ? null : entry, Now)).ConfigureAwait(false);
            if (entry is not null && _memory.TryGetValue(LocalKey(key), out var found) && found is LocalEntry local)
                local.WrittenAt = _time.GetTimestamp();
            var current = _generations.Find(generation.Id);
            if (attempt == MaxAttempts)
                _ = RunBoundedAsync(() => RepairLaterAsync(secondLevel, key));
            if (current == generation || attempt == MaxAttempts || (entry is null && !current.MayHaveValue))
                break;
            (generation, entry, isReplacement) = (current, null, true);
            if (attempt + 1 < MaxAttempts)
                await LogFailureAsync(FindCurrentAsync()).ConfigureAwait(false);
        }

        // A replacement overwrites an entry that other servers may have read, so invalidate their copies. This is unnecessary for a value
        // that a factory computed after a miss.
        if (isReplacement)
            await PublishAsync(_generations.InvalidateAsync(Generations.L2CopyId(generation.Id)), InvalidationKind.Replaced, key).ConfigureAwait(false);

        async Task FindCurrentAsync() => entry = (await _values.FindAsync(generation, key).ConfigureAwait(false))?.Entry;
    }

    /// <summary>
    /// Writes the latest value from <see cref="SharedValues"/> to the L2 cache after a delay. Called when a writer has used up its attempts
    /// because of concurrent sets, and has removed the key instead.
    /// </summary>
    private async Task RepairLaterAsync(SecondLevel secondLevel, string key)
    {
        if (!_delayedRepairs.TryAdd(key, true))
            return;
        await new Signal().WaitAsync(RepairDelay).ConfigureAwait(false);
        _delayedRepairs.TryRemove(key, out _);
        var current = _generations.Find(Generations.KeyId(key));
        if (await _values.FindAsync(current, key).ConfigureAwait(false) is { } value)
            await WriteSecondLevelAsync(secondLevel, key, value.Entry, current, isReplacement: true).ConfigureAwait(false);
    }

    /// <summary>Also invalidates copies that were read from L2, even after a failure: the removal may have been applied.</summary>
    private async Task RemoveSecondLevelAsync(SecondLevel secondLevel, string key, InvalidationKind legacyKind)
    {
        try
        {
            await secondLevel.RemoveAsync(key, CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            await PublishAsync(_generations.InvalidateAsync(Generations.L2CopyId(Generations.KeyId(key))), legacyKind, key).ConfigureAwait(false);
        }
    }

    private void OnLegacyInvalidation(InvalidationKind kind, string name)
    {
        _generations.Invalidate(kind == InvalidationKind.Tag ? Generations.TagId(name) : Generations.KeyId(name));
        if (kind == InvalidationKind.Key && _secondLevel is { } secondLevel && _memory.TryGetValue(LocalKey(name), out var found)
            && found is LocalEntry { WrittenAt: not 0 and var writtenAt } && _time.GetElapsedTime(writtenAt) < MaxLegacyDelay)
        {
            _memory.Remove(LocalKey(name));
            _ = RunBoundedAsync(() => RemoveSecondLevelAsync(secondLevel, name, InvalidationKind.Replaced));
        }
    }

    private bool FitsSecondLevel(byte[]? bytes)
    {
        if (bytes is null || bytes.Length <= _options.MaximumPayloadBytes)
            return true;
        WarnNotCached("its value is larger than HybridCacheOptions.MaximumPayloadBytes. The entry is only in memory");
        return false;
    }

    /// <summary>Runs a background write and logs its failure. Skips the write if too many are pending.</summary>
    private async Task RunBoundedAsync(Func<Task> write)
    {
        if (Interlocked.Increment(ref _backgroundWrites) > MaxBackgroundWrites)
            WarnNotCached("too many writes to the L2 cache are pending. The entry is only in this server's memory");
        else
            await LogFailureAsync(write()).ConfigureAwait(false);
        Interlocked.Decrement(ref _backgroundWrites);
    }

    private async Task LogFailureAsync(Task access)
    {
        try
        {
            await access.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            WarnSecondLevelFailed(e);
        }
    }

    private void WarnSecondLevelFailed(Exception error)
    {
        if (_logLimiter.TryPass(nameof(HybridLog.SecondLevelFailed), out var suppressed))
            HybridLog.SecondLevelFailed(_logger, error, suppressed);
    }
}
