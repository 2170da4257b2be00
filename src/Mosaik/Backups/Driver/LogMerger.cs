using System.Buffers;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Merges the small log objects of one epoch by the <see cref="MergeRules"/>. One pass writes a merged object, and the next pass reads it back
/// and deletes its sources. The store holds all progress, so a pass may be interrupted, or run beside that of a former leader.
/// </summary>
/// <param name="reader">The destination.</param>
/// <param name="epoch">The epoch.</param>
/// <param name="limits">The size and the period of a merged object.</param>
/// <param name="onMerged">Receives each merged object, and the number of its sources.</param>
/// <param name="onDamaged">Receives each object that is found to be damaged.</param>
internal sealed class LogMerger(
    BackupReader reader, EpochName epoch, BackupLimits limits, Action<LogObjectName, int> onMerged, Action<LogObjectName> onDamaged)
{
    // Bounds the duration of a pass. Older objects stay as they are until they expire.
    private const int MaxObjectsPerPass = 2000;

    private ulong _finishedIndex; // the objects up to this log index need no further work

    public async Task RunPassAsync(BackupIndex index, CancellationToken stopToken)
    {
        var logs = await reader.Client.ListAsync(
            epoch.LogPrefix, parse: static item => LogObjectName.Parse(item.Name, item.Bytes),
            isLast: (log, count) => log.LastIndex <= _finishedIndex || count == MaxObjectsPerPass, stopToken).ConfigureAwait(false);
        logs.RemoveAll(log => log.LastIndex <= _finishedIndex);
        logs.Reverse(); // the store lists the newest object first
        var covered = MergeRules.FindCovered(logs);
        foreach (var sources in logs.Where(covered.ContainsKey).GroupBy(log => covered[log]))
        {
            if (await ReadAsync([sources.Key], stopToken).ConfigureAwait(false) is null)
                continue;
            foreach (var batch in sources.Chunk(BackupReader.MaxParallelRequests))
                await Task.WhenAll(batch.Select(log => reader.Client.DeleteAsync(log.Format(epoch), stopToken))).ConfigureAwait(false);
        }

        var snapshotIndexes = index.Snapshots.Where(snapshot => snapshot.Epoch == epoch).Select(static snapshot => snapshot.Index).ToList();
        var sequences = MergeRules.Split(logs.Where(log => !covered.ContainsKey(log)), snapshotIndexes, limits);
        LogObjectName? firstMerged = null;
        foreach (var sources in sequences.SkipLast(1).Where(static sequence => sequence.Count > 1))
        {
            if (await ReadAsync(sources, stopToken).ConfigureAwait(false) is not { } body)
                continue;
            var merged = sources[0] with { LastIndex = sources[^1].LastIndex, LastTime = sources[^1].LastTime };
            await reader.Client.WriteAsync(merged.Format(epoch), body.WrittenMemory, stopToken).ConfigureAwait(false);
            onMerged(merged, sources.Count);
            firstMerged ??= merged;
        }

        if (sequences.Count > 0)
            _finishedIndex = (firstMerged ?? sequences[^1][0]).FirstIndex - 1;
    }

    /// <summary>Returns the concatenated bodies, which form a valid body, or null if the objects must stay as they are.</summary>
    private async Task<ArrayBufferWriter<byte>?> ReadAsync(List<LogObjectName> logs, CancellationToken stopToken)
    {
        var result = new ArrayBufferWriter<byte>((int)Math.Clamp(logs.Sum(static log => log.Bytes), 1, limits.MaxMergedBytes));
        Term? lastTerm = null;
        try
        {
            var objects = reader.ReadAheadAsync(logs.Select(log => (log, log.Format(epoch))), stopToken);
            await foreach (var (log, exists, body) in objects.ConfigureAwait(false))
            {
                // Another leader may have deleted the object. A restore point from before a key rotation must not need the new key.
                if (!exists || body is { UsesCurrentKey: false })
                    return null;
                if (body is null || log.ReadEntries(body) is not { } entries
                    || (lastTerm is { } term && term != ObjectBodyBuffer.ReadPreviousTerm(body.Bytes.Span)))
                {
                    onDamaged(log);
                    return null;
                }

                lastTerm = entries[^1].Entry.Term;
                result.Write(body.Bytes.Span);
            }
        }
        catch (BackupException error) when (error.Problem == BackupProblem.Mismatch)
        {
            return null; // the object has a key that the operator has retired, so it only waits to expire
        }

        return result;
    }
}
