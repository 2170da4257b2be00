using System.Runtime.CompilerServices;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Reads a group's backup from an object store (docs/protocol/continuous-backup.md#restoring). Thread-safe. Times are Unix milliseconds.
/// </summary>
/// <remarks>
/// <para>A backup holds snapshots (chunks plus a manifest) and log objects (batches of Raft entries). A restore first plans a restore point:
/// the last snapshot up to the requested time, and the gapless chain of log objects after it. It then reads the chunks and the entries.</para>
/// <para>A group starts a new Raft log, called a history, whenever it is bootstrapped, restored or recovered. Each history is stored in its
/// own numbered section of the backup, called an epoch. A <see cref="BackupIndex"/> lists the epochs and their snapshots.</para>
/// <para>The client returns a null body for a missing or damaged object. The reader then throws an exception that suggests a usable time:
/// an earlier time that can be restored without that object. Entries that were never uploaded are only a gap, not damage.</para>
/// </remarks>
internal sealed partial class BackupReader(BackupClient client)
{
    public const int MaxParallelRequests = 4;

    // Uploads lag behind commits, so a restore may lack the last 2 s. A group whose first write is that recent may be restored empty.
    private const long MaxLagMs = 2000;

    // A history that commits writes this long after it was replaced belongs to a cluster that is still running.
    private const long SecondWriterThresholdMs = 60_000;

    private delegate T? Parser<out T>(ReadOnlySpan<byte> body);

    public BackupClient Client => client;

    /// <summary>Returns the cluster that the backup belongs to, or null if the store has no backup.</summary>
    public async Task<BackupOwner?> ReadOwnerAsync(CancellationToken cancellationToken)
    {
        // A cluster can have several ids, because the leaders of several groups may create one concurrently. Ids that were added later are
        // stored as empty marker objects. List the markers first: they are written after the owner object, so they prove that it must exist.
        var markers = await client.ListAsync(BackupNames.ClustersPrefix, cancellationToken).ConfigureAwait(false);
        var (exists, body) = await client.ReadAsync(BackupNames.OwnerObject, cancellationToken).ConfigureAwait(false);
        if (!exists && markers.Count == 0)
            return null;
        if (body is null || BackupOwner.Decode(body.Bytes.Span) is not { } owner)
            throw BackupException.Damaged(DescribeDamage(BackupNames.OwnerObject, exists), lastUsableTime: null);
        var addedIds = markers.Select(static name => Guid.TryParse(name.AsSpan(BackupNames.ClustersPrefix.Length), out var id) ? id : default(Guid?));
        return owner with { ClusterIds = [.. owner.ClusterIds.Union(addedIds.OfType<Guid>())] };
    }

    public async Task<ClusterName> ReadNameAsync(BackupOwner owner, CancellationToken cancellationToken) =>
        new(owner.Id, (await client.ListAsync(ClusterName.RetiredPrefix, cancellationToken).ConfigureAwait(false)).Count + 1);

    /// <summary>Returns the commit of a restore of all groups, or null if the restore was not committed.</summary>
    public async Task<RestoreCommit?> ReadCommitAsync(ulong restoreId, CancellationToken cancellationToken)
    {
        var name = BackupNames.GetCommitName(restoreId);
        var (exists, body) = await client.ReadAsync(name, cancellationToken).ConfigureAwait(false);
        var commit = body is null ? null : RestoreCommit.Decode(body.Bytes.Span);
        return exists && commit is null ? throw BackupException.Damaged(DescribeDamage(name, exists), lastUsableTime: null) : commit;
    }

    public async Task<BackupIndex> ReadIndexAsync(string directory, CancellationToken cancellationToken) =>
        await ReadIndexAsync(directory, long.MaxValue, cancellationToken).ConfigureAwait(false);

    /// <summary>Lists the log objects back to the one that ends at or before <paramref name="afterIndex"/>, and orders them by their last index.</summary>
    public async Task<List<LogObjectName>> ListLogsAsync(EpochName epoch, ulong afterIndex, CancellationToken cancellationToken)
    {
        var logs = await client.ListAsync(
            epoch.LogPrefix, parse: static item => LogObjectName.Parse(item.Name, item.Bytes),
            isLast: (log, _) => log.LastIndex <= afterIndex, cancellationToken).ConfigureAwait(false);
        logs.Reverse(); // the store lists the newest object first
        logs.RemoveAll(MergeRules.FindCovered(logs).ContainsKey); // the sources of a merged object are about to be deleted
        return logs;
    }

    /// <summary>Returns an epoch's last snapshot and the gapless log after it, or null if the epoch has no snapshot.</summary>
    public async Task<(SnapshotName Snapshot, LogChain Chain)?> FindEpochEndAsync(
        BackupIndex index, EpochName epoch, CancellationToken cancellationToken)
    {
        if (index.FindLatestSnapshot(epoch) is not { } snapshot)
            return null;
        return (snapshot, new LogChain(snapshot, await ListLogsAsync(epoch, snapshot.Index, cancellationToken).ConfigureAwait(false)));
    }

    /// <summary>Returns the latest restore point at or before a time, or null if the backup does not contain the group.</summary>
    /// <exception cref="BackupException">The time cannot be restored.</exception>
    public async Task<RestorePoint?> FindRestorePointAsync(string directory, DateTimeOffset? time, CancellationToken cancellationToken)
    {
        var maxTime = time?.ToUnixTimeMilliseconds() ?? long.MaxValue;
        try
        {
            return await PlanAsync(directory, maxTime, cancellationToken).ConfigureAwait(false) is { } point ? point with { RequestedTime = time } : null;
        }
        catch (BackupException error) when (error.Problem == BackupProblem.Damaged)
        {
            // Retry once. Planning needs several requests, so a concurrent upload or deletion can look like corruption.
            return await PlanAsync(directory, maxTime, cancellationToken).ConfigureAwait(false) is { } point ? point with { RequestedTime = time } : null;
        }
    }

    /// <summary>Reads the state machine's snapshot, one chunk at a time. The result is empty if the point consists only of entries.</summary>
    public IAsyncEnumerable<List<byte[]>> ReadStateChunksAsync(RestorePoint point, CancellationToken cancellationToken) =>
        ReadChunksAsync(point, containsLogEntries: false, ObjectBodyBuffer.ReadStateChunks, cancellationToken);

    /// <summary>Reads the entries that follow <see cref="ReadStateChunksAsync"/>, in order and without duplicates.</summary>
    public async IAsyncEnumerable<List<LogEntry>> ReadEntriesAsync(RestorePoint point, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // If the state machine cannot save snapshots, the snapshot's chunks hold the start of the log.
        var entryChunks = ReadChunksAsync(point, containsLogEntries: true, ObjectBodyBuffer.ReadEntries, cancellationToken);
        await foreach (var chunk in entryChunks.ConfigureAwait(false))
            yield return chunk.ConvertAll(static item => item.Entry);
        var nextIndex = (point.Snapshot?.Name.Index ?? 0) + 1;
        var term = point.Snapshot?.Manifest.Term; // of the entry before nextIndex
        var objects = point.Logs.Where(log => log.LastIndex >= nextIndex).Select(log => (log, log.Format(point.Epoch.Name)));
        await foreach (var planned in ReadAheadAsync(objects, cancellationToken).ConfigureAwait(false))
        {
            if (planned.Item.LastIndex < nextIndex)
                continue; // a merged object has supplied these entries
            var (log, exists, body) = planned.Exists ? planned : await ReadMergedAsync(point.Epoch.Name, planned.Item, cancellationToken).ConfigureAwait(false);
            var name = log.Format(point.Epoch.Name);
            if (body is null || log.ReadEntries(body) is not { } storedItems)
                throw BackupException.Damaged(DescribeDamage(name, exists), point.Index.GetUsableTimeBefore(log.FirstTime));

            // Compare the term of the preceding entry, as Raft does. A cluster on copied disks may have written other entries to this epoch.
            var overlap = (int)(nextIndex - log.FirstIndex); // the number of entries that earlier objects have already supplied
            var precedingTerm = overlap == 0 ? ObjectBodyBuffer.ReadPreviousTerm(body.Bytes.Span) : storedItems[overlap - 1].Entry.Term;
            if (term != precedingTerm)
                throw BackupException.Damaged($"the backup object {name} continues another log", point.Index.GetUsableTimeBefore(log.FirstTime));
            var plannedCount = (int)(Math.Min(log.LastIndex, point.Logs[^1].LastIndex) - nextIndex + 1);
            var items = storedItems.Skip(overlap).Take(plannedCount).TakeWhile(item => log.LastIndex <= point.MinIndex || item.Time <= point.Time);
            List<LogEntry> entries = [.. items.Select(static item => item.Entry)];
            nextIndex += (ulong)entries.Count;
            term = storedItems[^1].Entry.Term;
            yield return entries;
            if (nextIndex <= log.LastIndex)
                yield break; // the remaining entries are newer than the restore point
        }

        if (point.Tail.Count > 0)
            yield return point.Tail;
    }

    /// <summary>Whether a snapshot has an intact manifest and all of its chunks. The method does not read the chunks.</summary>
    public async Task<bool> HasAllChunksAsync(SnapshotName snapshot, CancellationToken cancellationToken)
    {
        if (await ReadManifestAsync(snapshot, cancellationToken).ConfigureAwait(false) is not { } manifest)
            return false;
        var expectedNames = Enumerable.Range(0, manifest.ChunkCount).Select(snapshot.GetChunkName).ToHashSet(StringComparer.Ordinal);
        var foundNames = await client.ListAsync(
            snapshot.Epoch.ChunkPrefix, parse: item => expectedNames.Contains(item.Name) ? item.Name : null,
            isLast: (_, count) => count == expectedNames.Count, cancellationToken).ConfigureAwait(false);
        return foundNames.Count == expectedNames.Count;
    }

    /// <summary>Throws if the cluster from which an epoch was restored has kept writing, so that the backup has two current histories.</summary>
    public async Task CheckForSecondWriterAsync(BackupIndex index, BackupEpoch epoch, CancellationToken cancellationToken)
    {
        // The restored cluster may have started more epochs since, so find the epoch that the restore itself started. Any earlier epoch can
        // belong to the original cluster. Restores that an operator has confirmed are skipped.
        var lastRestore = index.Epochs.FindLastIndex(other => other.Name.Number <= epoch.Name.Number && other.Record.History.IsUnconfirmedRestore);
        var replacedAt = Math.Max(epoch.Record.CreatedAt, epoch.Record.History.StartedAt);
        foreach (var replacedEpoch in index.Epochs.Take(lastRestore)) // empty if no restore was found
        {
            var lastWriteTime = await FindLastWriteTimeAsync(index, replacedEpoch, cancellationToken).ConfigureAwait(false);
            if (lastWriteTime <= replacedAt + SecondWriterThresholdMs)
                continue;
            throw new BackupException(
                BackupProblem.Conflict,
                $"two clusters have written to the backup since {BackupLocation.FormatTime(epoch.Record.CreatedAt)}; "
                + "give each of them a new Mosaik:Backup; to restore, copy the backup "
                + $"without the objects below {replacedEpoch.Name.IndexPrefix} (the original) or {epoch.Name.IndexPrefix} (the restored copy)");
        }
    }

    public async Task<long> FindLastWriteTimeAsync(BackupIndex index, BackupEpoch epoch, CancellationToken cancellationToken)
    {
        var newestLogs = await ListLogsAsync(epoch.Name, afterIndex: ulong.MaxValue, cancellationToken).ConfigureAwait(false); // at most one
        return Math.Max(newestLogs is [var log] ? log.LastTime : 0, index.FindLatestSnapshot(epoch.Name)?.Time ?? 0);
    }

    private static string DescribeDamage(string name, bool exists) => $"the backup object {name} is {(exists ? "damaged" : "missing")}";

    /// <summary>Reads the object into which a running cluster has merged a log object since the restore was planned, if there is one.</summary>
    private async Task<(LogObjectName Item, bool Exists, ObjectBody? Body)> ReadMergedAsync(
        EpochName epoch, LogObjectName source, CancellationToken cancellationToken)
    {
        var logs = await ListLogsAsync(epoch, source.FirstIndex - 1, cancellationToken).ConfigureAwait(false);
        if (logs.Find(log => MergeRules.Covers(log, source)) is not { } merged)
            return (source, false, null);
        var (exists, body) = await client.ReadAsync(merged.Format(epoch), cancellationToken).ConfigureAwait(false);
        return (merged, exists, body);
    }

    private async Task<SnapshotManifest?> ReadManifestAsync(SnapshotName snapshot, CancellationToken cancellationToken)
    {
        var (_, body) = await client.ReadAsync(snapshot.ManifestName, cancellationToken).ConfigureAwait(false);
        return body is null ? null : SnapshotManifest.Decode(body.Bytes.Span);
    }

    /// <summary>Reads a group's index. A damaged epoch record is an error only if a restore to <paramref name="maxTime"/> needs it.</summary>
    private async Task<BackupIndex> ReadIndexAsync(string directory, long maxTime, CancellationToken cancellationToken)
    {
        var index = new BackupIndex(directory, await client.ListAsync(BackupNames.GetIndexPrefix(directory), cancellationToken).ConfigureAwait(false));
        var records = index.EpochNumbers.Select(number => (number, BackupNames.GetEpochRecordName(directory, number)));
        await foreach (var (number, exists, body) in ReadAheadAsync(records, cancellationToken).ConfigureAwait(false))
        {
            if (body is not null && EpochRecord.Decode(body.Bytes.Span) is { } record)
                index.AddEpoch(number, record);
            else if (index.FindBaseSnapshot(maxTime)?.Epoch.Number == number)
            {
                var usableTime = index.GetUsableTimeBefore(index.Snapshots.First(s => s.Epoch.Number == number).Time);
                throw BackupException.Damaged(DescribeDamage(BackupNames.GetEpochRecordName(directory, number), exists), usableTime);
            }
        }

        return index;
    }

    private async Task<RestorePoint?> PlanAsync(string directory, long maxTime, CancellationToken cancellationToken)
    {
        var index = await ReadIndexAsync(directory, maxTime, cancellationToken).ConfigureAwait(false);
        if (index.EpochNumbers.Count == 0)
            return null;
        var lastWriteTime = 0L;
        if (index.Epochs is [.., var latestEpoch])
            lastWriteTime = await FindLastWriteTimeAsync(index, latestEpoch, cancellationToken).ConfigureAwait(false);
        if (index.FindBaseSnapshot(maxTime) is not { } candidate)
            return PlanEmptyStart(index, maxTime) with { LastWriteTime = lastWriteTime, TimeWarning = index.FindTimeWarning(maxTime) };
        await CheckForLostSnapshotAsync(index, candidate, maxTime, cancellationToken).ConfigureAwait(false);

        // A committed restore of all groups also applies to a group that had not uploaded its restored state yet.
        foreach (var rollback in index.Rollbacks.Where(rollback => rollback.Epoch >= candidate.Epoch.Number && rollback.TargetTime < maxTime).Reverse())
        {
            if (await ReadCommitAsync(rollback.RestoreId, cancellationToken).ConfigureAwait(false) is { } commit && commit.Time <= maxTime)
                return await PlanAsync(directory, rollback.TargetTime, cancellationToken).ConfigureAwait(false) is { } target ? target with { EndTime = commit.Time } : null;
        }

        // A wrong clock may have dated the candidate, so the search for a requested time starts at least one snapshot earlier.
        var snapshots = index.Snapshots.Where(s => s.Epoch == candidate.Epoch).ToList();
        snapshots = maxTime == long.MaxValue ? [candidate] : [.. snapshots.Skip(snapshots.TakeWhile(s => s.Time <= maxTime).Count() - 2)];
        var storedLogs = await ListLogsAsync(candidate.Epoch, snapshots[0].Index, cancellationToken).ConfigureAwait(false);
        var timeline = new BackupTimeline(snapshots, storedLogs.Where(log => log.LastIndex > snapshots[0].Index), maxTime);
        var snapshot = snapshots.FindLast(s => timeline.Includes(s.Index, s.Time)) ?? candidate;

        // Follow the log as far as it is gapless. Whatever is missing beyond that point matters only if a later time was requested.
        var (point, endIndex, missingLogError) = await PlanFromSnapshotAsync(index, snapshot, storedLogs, cancellationToken).ConfigureAwait(false);
        await CheckForSecondWriterAsync(index, point.Epoch, cancellationToken).ConfigureAwait(false);
        var snapshotTime = snapshot.Index > timeline.MinIndex ? snapshot.Time : 0;
        var wantsLaterTime = maxTime > snapshotTime && point.Logs.All(log => log.LastIndex <= timeline.MinIndex || maxTime > log.LastTime);
        if (missingLogError is not null && wantsLaterTime)
            throw missingLogError;

        // If the backup resumes at a later index, the entries in between were never uploaded. Such a gap is reported, but is not an error.
        var expectedEndIndex = index.FindNextInEpoch(snapshot)?.Index ?? storedLogs.LastOrDefault()?.LastIndex ?? endIndex;
        var precedesGap = wantsLaterTime && index.SkipIdleEntries(point.Epoch.Name, endIndex) < expectedEndIndex;

        // Cut the log off at maxTime.
        LogObjectName[] requiredLogs = [.. point.Logs.TakeWhile(log => timeline.Includes(log.LastIndex, log.FirstTime))];

        // A timestamp that later entries contradict does not prove that the point reaches maxTime.
        var endTime = requiredLogs.Select(static log => (Index: log.LastIndex, Time: log.LastTime)).Append((snapshot.Index, snapshot.Time))
            .Where(end => end.Index > timeline.MinIndex || end.Time <= maxTime).Max(static end => (long?)end.Time) ?? candidate.Time;

        // The wrong clock of a later epoch does not matter if this epoch passes maxTime, and no later epoch contradicts its end.
        var epochEndTime = storedLogs.Select(static log => log.LastTime).Concat(snapshots.Select(static s => s.Time)).Max();
        var containsTime = epochEndTime > maxTime && index.Snapshots.All(s => s.Epoch.Number <= candidate.Epoch.Number || s.Time >= epochEndTime);
        return point with
        {
            Time = Math.Min(maxTime, endTime),
            EndTime = epochEndTime,
            MissingSince = index.FindMissingTime(point.Epoch.Name, afterIndex: Math.Max(snapshots[^1].Index, storedLogs.LastOrDefault()?.LastIndex ?? 0)),
            MinIndex = timeline.MinIndex,
            Logs = requiredLogs,
            PrecedesGap = precedesGap,
            LastWriteTime = lastWriteTime,
            TimeWarning = timeline.FindWarning() ?? (containsTime ? null : index.FindTimeWarning(maxTime)),
        };
    }

    /// <summary>Throws if a later epoch has lost its snapshot, so that a restore does not silently use the older snapshot given here.</summary>
    private async Task CheckForLostSnapshotAsync(BackupIndex index, SnapshotName snapshot, long maxTime, CancellationToken cancellationToken)
    {
        foreach (var laterEpoch in index.Epochs.Where(epoch => epoch.Name.Number > snapshot.Epoch.Number && epoch.Record.CreatedAt <= maxTime))
        {
            // A log object is "linked" if all earlier entries were restorable when it was written. A snapshot must therefore precede it.
            var logs = await ListLogsAsync(laterEpoch.Name, afterIndex: 0, cancellationToken).ConfigureAwait(false);
            var linkedLogs = logs.Where(log => log.IsLinked && log.FirstTime <= maxTime);
            if (linkedLogs.All(log => index.Snapshots.Any(s => s.Epoch == laterEpoch.Name && s.Index < log.FirstIndex)))
                continue;
            throw BackupException.Damaged(
                $"a snapshot below {laterEpoch.Name.IndexPrefix} is missing", index.GetUsableTimeBefore(laterEpoch.Record.CreatedAt));
        }
    }

    /// <summary>Handles a time before all snapshots. Throws unless the backup proves that the group was still empty at that time.</summary>
    private static RestorePoint PlanEmptyStart(BackupIndex index, long maxTime)
    {
        var hasExpiredData = index.HasRetentionFloor;
        if (!hasExpiredData && index.Epochs is [{ Name.Number: 1 } firstEpoch, ..])
        {
            var history = firstEpoch.Record.History;
            var tracksFirstWrite = history.CreatedAt > 0; // false for a group that was created without a history id
            if (tracksFirstWrite && (history.AwaitsFirstWrite || maxTime < history.FirstWriteAt + MaxLagMs))
                return new RestorePoint(index, firstEpoch, Math.Min(maxTime, firstEpoch.Record.CreatedAt)) { EndTime = firstEpoch.Record.CreatedAt };
        }

        var prefix = BackupNames.GetIndexPrefix(index.GroupDirectory);
        throw index.Snapshots is [var oldest, ..]
            ? new BackupException(BackupProblem.Mismatch, $"the oldest restore point is {BackupLocation.FormatTime(oldest.Time)}; choose a later time")
            : BackupException.Damaged($"the first snapshot below {prefix} is missing or was never completed", lastUsableTime: null);
    }

    /// <summary>Returns the latest restore point based on a snapshot, its log index, and an error if later entries were lost.</summary>
    private async Task<(RestorePoint Point, ulong EndIndex, BackupException? MissingLogError)> PlanFromSnapshotAsync(
        BackupIndex index, SnapshotName snapshot, List<LogObjectName> logs, CancellationToken cancellationToken)
    {
        var (exists, body) = await client.ReadAsync(snapshot.ManifestName, cancellationToken).ConfigureAwait(false);
        if (body is null || SnapshotManifest.Decode(body.Bytes.Span) is not { } manifest)
            throw BackupException.Damaged(DescribeDamage(snapshot.ManifestName, exists), index.GetUsableTimeBefore(index.GetStartTime(snapshot, logs)));
        var recordName = BackupNames.GetEpochRecordName(index.GroupDirectory, snapshot.Epoch.Number);
        var epoch = index.Epochs.Find(epoch => epoch.Name == snapshot.Epoch)
            ?? throw BackupException.Damaged($"the backup object {recordName} is missing or damaged", lastUsableTime: null);
        var nextSnapshot = index.FindNextInEpoch(snapshot);
        var chain = new LogChain(snapshot, logs, nextSnapshot);
        var hasMissingLog = chain.HasMissingObject;
        if (!hasMissingLog && nextSnapshot is not null && chain.EndIndex < nextSnapshot.Index)
        {
            // A gap is damage only if its entries were ever uploaded. The next manifest records how far the upload had come.
            var nextManifest = await ReadManifestAsync(nextSnapshot, cancellationToken).ConfigureAwait(false);
            hasMissingLog = nextManifest is not null && chain.EndIndex < nextManifest.PreviousEndIndex;
        }

        var point = new RestorePoint(index, epoch, chain.EndTime) { Snapshot = (snapshot, manifest), Logs = chain.Logs };
        if (!hasMissingLog)
            return (point, chain.EndIndex, MissingLogError: null);
        var problem = $"the backup object after entry {new LogIndex(chain.EndIndex)} below {snapshot.Epoch.LogPrefix} is missing";
        var usableTime = chain.Logs is [.., var last] && last.LastTime < chain.EndTime - BackupClock.ToleranceMs ? last.LastTime : chain.EndTime;
        return (point, chain.EndIndex, BackupException.Damaged(problem, usableTime));
    }

    private async IAsyncEnumerable<T> ReadChunksAsync<T>(
        RestorePoint point, bool containsLogEntries, Parser<T> parse, [EnumeratorCancellation] CancellationToken cancellationToken)
        where T : class
    {
        if (point.Snapshot is not var (snapshot, manifest) || manifest.ContainsLogEntries != containsLogEntries)
            yield break;
        var chunks = Enumerable.Range(0, manifest.ChunkCount).Select(snapshot.GetChunkName).Select(static name => (name, name));
        await foreach (var (name, exists, body) in ReadAheadAsync(chunks, cancellationToken).ConfigureAwait(false))
        {
            yield return (body is null ? null : parse(body.Bytes.Span))
                ?? throw BackupException.Damaged(DescribeDamage(name, exists), point.Index.GetUsableTimeBefore(point.Index.GetStartTime(snapshot, point.Logs)));
        }
    }

    /// <summary>Reads several objects at a time, and returns them in order.</summary>
    public async IAsyncEnumerable<(T Item, bool Exists, ObjectBody? Body)> ReadAheadAsync<T>(
        IEnumerable<(T Item, string Name)> objects, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        foreach (var batch in objects.Chunk(MaxParallelRequests))
        {
            var results = await Task.WhenAll(batch.Select(item => client.ReadAsync(item.Name, cancellationToken))).ConfigureAwait(false);
            for (var i = 0; i < batch.Length; i++)
                yield return (batch[i].Item, results[i].Exists, results[i].Body);
        }
    }
}
