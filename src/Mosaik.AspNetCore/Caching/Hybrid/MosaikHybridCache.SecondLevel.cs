using System.Collections.Concurrent;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <content>
/// Keeps stale values out of the L2 (second-level) cache. L2 has no compare-and-swap, so a slow write can overwrite a newer one. Every key
/// and tag has a generation, a cluster-wide version number that changes on each set or removal. After writing, a server checks the
/// generation. If it has changed, the server repairs L2 with the latest value, which <c>SetAsync</c> replicates in <see cref="SharedValues"/>.
/// Until then, readers recognize the stale entry by its announcement, or by its missing receipt (see <see cref="Generations"/>).
/// <para>
/// Removing a tag deletes no entries. It writes the tag's mark to L2: a timestamp that invalidates all older entries with that tag. A missing
/// mark invalidates them too, because L2 may have evicted it. A server that writes an entry therefore also writes ("restores") the missing
/// marks, even for tags that were never removed. Every entry implicitly has the wildcard tag.
/// </para>
/// </content>
internal sealed partial class MosaikHybridCache
{
    /// <summary>Writes beyond this limit are skipped, so that they do not pile up while the L2 cache is stalled.</summary>
    private const int MaxBackgroundWrites = 4096;

    private static readonly TimeSpan RepairDelay = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, bool> _delayedRepairs = new(StringComparer.Ordinal);
    private int _backgroundWriteCount;

    /// <summary>Reads a valid entry from the L2 cache. A failure is treated as a miss.</summary>
    private async Task<StoredEntry?> ReadSecondLevelAsync<T>(SecondLevelCache secondLevel, SharedLoad<T> load, Request request)
    {
        try
        {
            var entry = await secondLevel.ReadAsync(request.Key, load.Token).ConfigureAwait(false);
            if (entry is null || entry.ExpiresAt <= NowTicks || IsOversized(entry.Value))
                return null;
            var isOutdated = await _generations.IsOutdatedAsync(request.KeyId, entry).ConfigureAwait(false);
            if (isOutdated == true)
                return null;

            // Record the tags' current generations before reading their marks. A concurrent tag removal that has not written its mark yet
            // then still invalidates the loaded value, by changing the generation.
            var otherTags = entry.Tags.Except(request.Tags, StringComparer.Ordinal).Select(Generations.GetTagId);
            load.Dependencies =
                [.. load.Dependencies, .. await _generations.AcquireAsync(otherTags, request.Settings.LocalExpiration).ConfigureAwait(false)];
            var checks = entry.Tags.Append(Generations.Wildcard).Select(tag => IsNewerThanMarkAsync(entry, tag));
            if (isOutdated is null)
                checks = checks.Append(secondLevel.HasReceiptAsync(request.Key, entry, load.Token));
            return Array.TrueForAll(await Task.WhenAll(checks).ConfigureAwait(false), static isValid => isValid) ? entry : null;
        }
        catch (Exception e) when (!load.Token.IsCancellationRequested)
        {
            WarnSecondLevelFailed(e);
            return null;
        }

        async Task<bool> IsNewerThanMarkAsync(StoredEntry candidate, string tag)
        {
            // The servers also remember recent removals, because a mark can be delayed or overwritten.
            var mark = await secondLevel.ReadMarkAsync(tag, load.Token).ConfigureAwait(false);
            return mark is not null && candidate.CreatedAt > Math.Max(mark.Value, _generations.GetRecentRemovalTime(Generations.GetTagId(tag)));
        }
    }

    /// <summary>
    /// Starts to write the tag marks that are missing from the L2 cache. The caller must await the outer task before choosing an entry's
    /// creation time, so that the entry is newer than the marks. The inner task completes when the writes have finished.
    /// </summary>
    private async Task<Task> StartRestoringMarksAsync(SecondLevelCache secondLevel, Request request, Dependency[] tagGenerations)
    {
        // Servers that restored a mark with different times would invalidate each other's entries.
        var times = await Task.WhenAll(tagGenerations.Select(tag => _generations.AgreeOnRemovalTimeAsync(tag, GetNextTimestamp()))).ConfigureAwait(false);
        var now = GetNextTimestamp(); // caps the agreed times, because another server's clock may be ahead
        return RunBackgroundWriteAsync(() => Task.WhenAll(request.Tags.Append(Generations.Wildcard).Select(RestoreIfMissingAsync)));

        // The tags, tagGenerations and times are in the same order, with the wildcard last.
        async Task RestoreIfMissingAsync(string tag, int i)
        {
            var existingMark = await secondLevel.ReadMarkAsync(tag, CancellationToken.None).ConfigureAwait(false);
            if (existingMark is not null || !_generations.IsCurrent(tagGenerations[i]))
                return;
            await AwaitAndLogFailureAsync(secondLevel.WriteMissingMarkAsync(tag, Math.Min(times[i], now), request.Settings.Expiration)).ConfigureAwait(false);

            // The write may have overwritten the mark of a concurrent removal.
            if (!_generations.IsCurrent(tagGenerations[i]))
                await MarkRemovedAsync(secondLevel, tag).ConfigureAwait(false);
        }
    }

    private async Task MarkRemovedAsync(SecondLevelCache secondLevel, string tag)
    {
        try
        {
            await secondLevel.RecordTagRemovalAsync(tag, GetNextTimestamp()).ConfigureAwait(false);
        }
        finally
        {
            await WarnIfNodeStoppedAsync(_generations.InvalidateAsync(Generations.GetTagId(tag))).ConfigureAwait(false);
        }
    }

    private Task AnnounceAsync(Dependency generation, StoredEntry? entry) =>
        entry is null ? Task.CompletedTask : WarnIfNodeStoppedAsync(_generations.AnnounceAsync(generation, entry, NowTicks));

    /// <summary>
    /// Writes an announced entry, or removes the key if the entry is null. If the key's generation has changed meanwhile, the write may have
    /// overwritten a newer value. The method then writes the current generation's value, or removes the key if that generation has no
    /// value. Tag removals need no such repair, because a mark also invalidates an older entry that is written late.
    /// </summary>
    private async Task WriteSecondLevelAsync(
        SecondLevelCache secondLevel, string key, StoredEntry? entry, Dependency generation, bool isReplacement, bool isRepair = false)
    {
        for (var attempt = 1; ; attempt++)
        {
            // A repair repeats another write's entry, and can be late itself. Another expiration gives it its own announcement and receipt.
            if (isRepair && entry is not null)
            {
                entry = entry with { ExpiresAt = entry.ExpiresAt - 1 - (GetNextTimestamp() % TimeSpan.TicksPerSecond) };
                await AnnounceAsync(generation, entry).ConfigureAwait(false);
            }

            // Check the generation even if the write fails, because the L2 cache may still have applied it.
            var isWritten = await AwaitAndLogFailureAsync(secondLevel.WriteAsync(key, IsOversized(entry?.Value) ? null : entry, NowTicks)).ConfigureAwait(false);
            if (!isWritten && isReplacement)
                await WarnIfNodeStoppedAsync(_generations.RecordFailedWriteAsync(generation.Id, GetNextTimestamp())).ConfigureAwait(false);
            var currentGeneration = _generations.Find(generation.Id);

            // The entry has arrived before the next change of its key, so that change will remove or replace it.
            if (isWritten && entry is not null && currentGeneration == generation
                && await AwaitAndLogFailureAsync(secondLevel.WriteReceiptAsync(key, entry, NowTicks)).ConfigureAwait(false))
            {
                _ = WarnIfNodeStoppedAsync(_generations.WithdrawAsync(generation.Id, entry));
            }

            if (attempt == MaxAttempts)
            {
                _ = RunBackgroundWriteAsync(() => RepairLaterAsync(secondLevel, key));
                break;
            }

            var isCorrectlyAbsent = entry is null && !currentGeneration.MayHaveValue; // only SetAsync gives a generation a value
            if (currentGeneration == generation || isCorrectlyAbsent)
                break;

            // Repair with the current value. The last attempt always removes the key, because a removal cannot leave a stale value.
            generation = currentGeneration;
            entry = null;
            isReplacement = isRepair = true;
            if (attempt + 1 < MaxAttempts)
                await AwaitAndLogFailureAsync(SetEntryToCurrentValueAsync()).ConfigureAwait(false);
        }

        // Other servers may have read the replaced entry. Values read from L2 depend on an additional id, the L2 copy id, so invalidating
        // that id discards only them. A value that a factory computed after a miss replaces nothing.
        if (isReplacement)
            await WarnIfNodeStoppedAsync(_generations.InvalidateAsync(Generations.GetL2CopyId(generation.Id))).ConfigureAwait(false);

        async Task SetEntryToCurrentValueAsync() => entry = (await _sharedValues.FindAsync(generation, key).ConfigureAwait(false))?.Entry;
    }

    /// <summary>
    /// Writes the latest value from <see cref="SharedValues"/> to the L2 cache after a delay. Called when a writer has used up its attempts
    /// because of concurrent sets, and has removed the key instead.
    /// </summary>
    private async Task RepairLaterAsync(SecondLevelCache secondLevel, string key)
    {
        if (!_delayedRepairs.TryAdd(key, true))
            return;
        await new Signal().WaitAsync(RepairDelay).ConfigureAwait(false); // a plain delay: nothing sets the signal
        _delayedRepairs.TryRemove(key, out _);
        var currentGeneration = _generations.Find(Generations.GetKeyId(key));
        if (await _sharedValues.FindAsync(currentGeneration, key).ConfigureAwait(false) is { } value)
            await WriteSecondLevelAsync(secondLevel, key, value.Entry, currentGeneration, isReplacement: true, isRepair: true).ConfigureAwait(false);
    }

    /// <summary>Removes a key from L2 and invalidates the copies read from it, even after a failure: the removal may have been applied.</summary>
    private async Task RemoveSecondLevelAsync(SecondLevelCache secondLevel, string key)
    {
        try
        {
            await secondLevel.RemoveAsync(key, CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            var invalidation = _generations.InvalidateAsync(Generations.GetL2CopyId(Generations.GetKeyId(key)));
            await WarnIfNodeStoppedAsync(invalidation).ConfigureAwait(false);
        }
    }

    private bool IsOversized(byte[]? bytes) => bytes is not null && bytes.Length > _options.MaximumPayloadBytes;

    private bool FitsSecondLevel(byte[]? bytes)
    {
        if (!IsOversized(bytes))
            return true;
        WarnNotCached("its value is larger than HybridCacheOptions.MaximumPayloadBytes. The entry is only in memory");
        return false;
    }

    /// <summary>Runs a background write and logs its failure. Skips the write if too many are pending.</summary>
    private async Task RunBackgroundWriteAsync(Func<Task> write)
    {
        if (Interlocked.Increment(ref _backgroundWriteCount) > MaxBackgroundWrites)
            WarnNotCached("too many writes to the L2 cache are pending. The entry is only in this server's memory");
        else
            await AwaitAndLogFailureAsync(write()).ConfigureAwait(false);
        Interlocked.Decrement(ref _backgroundWriteCount);
    }

    /// <summary>Returns whether the operation has succeeded.</summary>
    private async Task<bool> AwaitAndLogFailureAsync(Task operation)
    {
        try
        {
            await operation.ConfigureAwait(false);
            return true;
        }
        catch (Exception e)
        {
            WarnSecondLevelFailed(e);
            return false;
        }
    }

    private void WarnSecondLevelFailed(Exception error)
    {
        if (_logLimiter.ShouldLog(nameof(HybridLog.SecondLevelFailed), out var suppressed))
            HybridLog.SecondLevelFailed(_logger, error, suppressed);
    }
}
