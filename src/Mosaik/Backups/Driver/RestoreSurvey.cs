using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>Reads the facts for <see cref="RestorePlanCore"/> from a store.</summary>
internal static class RestoreSurvey
{
    private const int MaxParallelGroups = 8;

    /// <summary>Finds a group's restore point, and if the group would become empty, the facts that can forbid that.</summary>
    /// <param name="group">The group.</param>
    /// <param name="reader">The store.</param>
    /// <param name="time">The requested time, or null for the latest state.</param>
    /// <param name="isRunning">Whether the cluster keeps running, so that the sources of its migrations are not restored.</param>
    /// <param name="cancellationToken">Cancels the requests.</param>
    public static async Task<RestoreFacts> ObserveAsync(
        GroupBackup group, BackupReader reader, DateTimeOffset? time, bool isRunning, CancellationToken cancellationToken)
    {
        var point = await reader.FindRestorePointAsync(group.GroupDirectory, time, cancellationToken).ConfigureAwait(false);
        var facts = new RestoreFacts(point, time?.ToUnixTimeMilliseconds(), group.Components.Settings.MaxLevel) { MaxSnapshotBytes = group.NodeBackup.GetMaxSnapshotBytes(group) };
        if (point?.Snapshot is not null)
        {
            if (!isRunning && time is { } at)
            {
                var end = point.EndTime >= facts.RequestedTime ? point.EndTime : await group.NodeBackup.Restores.FindEndAsync(reader, at, cancellationToken).ConfigureAwait(false);
                facts = facts with { BackupEndsAt = end };
            }

            return facts with { MayGapBeEmpty = point.PrecedesGap && await reader.HasLeaderChangedAfterAsync(point, cancellationToken).ConfigureAwait(false) };
        }

        if (point is null && time is not null && !isRunning && !group.IsStateless)
        {
            var prefix = BackupNames.GetMissingGroupPrefix(group.GroupDirectory);
            var names = await reader.Client.ListAsync(prefix, cancellationToken).ConfigureAwait(false);
            facts = facts with { MissingSince = names.Min(name => BackupNames.ParseTime(name[prefix.Length..])) };
        }

        // A collection's migration runs again from its restored source. A group's migration does so only if the group has no backup.
        var precedesMigration = isRunning ? group.Rollback.IsMigrationTarget : group.Context.Migrator is not null;
        if (!precedesMigration && point is not null && time is { } requestedTime && !group.IsStateless && !group.Context.Options.AllowEmptyStart)
        {
            // The declaration may have been dropped since. The backup does not name a migration's target, but shows its sealed source.
            var sources = await group.NodeBackup.Restores.FindLaterMigrationSourcesAsync(reader, requestedTime, cancellationToken).ConfigureAwait(false);

            // A declared migration opens its source, and its own target refuses a time that is too early.
            var ignoresOpenedSources = !isRunning || group.NodeBackup.GetOpenGroups().Exists(static other => other.Rollback.IsMigrationTarget);
            precedesMigration = sources.Except(ignoresOpenedSources ? group.NodeBackup.Restores.GetOpenedDirectories() : [], StringComparer.Ordinal).Any();
        }

        var owner = await reader.ReadOwnerAsync(cancellationToken).ConfigureAwait(false);
        return facts with { PrecedesMigration = precedesMigration, BackupStartedAt = owner?.CreatedAt ?? 0 };
    }

    /// <summary>Passes the position of a group's newest upload to a watch.</summary>
    public static async Task<WriterActivity> ObserveWriterAsync(
        GroupBackup group, WriterWatchCore watch, BackupReader reader, BackupIndex index, CancellationToken cancellationToken)
    {
        var (epoch, startedAt) = (index.Epochs[^1].Name, group.Context.Now);
        var logs = await reader.ListLogsAsync(epoch, afterIndex: ulong.MaxValue, cancellationToken).ConfigureAwait(false);
        var end = (epoch.Number, Math.Max(logs.LastOrDefault()?.LastIndex ?? 0, index.FindLatestSnapshot(epoch)?.Index ?? 0));
        var activity = WriterActivity.Unknown;
        await group.Context.Loop.RunAsync(() => activity = watch.Observe(end, startedAt, group.Context.Now)).ConfigureAwait(false);
        return activity;
    }

    public static async Task<List<string>> ListDirectoriesAsync(BackupReader reader, CancellationToken cancellationToken) =>
    [
        .. (await reader.Client.ListAsync(BackupNames.NamesPrefix, cancellationToken).ConfigureAwait(false))
            .Select(static name => name[(name.LastIndexOf('/') + 1)..]).Distinct(StringComparer.Ordinal),
    ];

    /// <summary>Describes a group by its kind and directory. The backup does not say whether other nodes may see the group's name.</summary>
    public static async Task<string> DescribeAsync(BackupReader reader, string directory, CancellationToken cancellationToken)
    {
        var index = await reader.ReadIndexAsync(directory, cancellationToken).ConfigureAwait(false);
        return $"{WireNames.FormatForDisplay(index.Epochs.LastOrDefault()?.Record.Label ?? "a group")} ({directory})";
    }

    /// <summary>Returns the newest write in the epochs that restore a time. The search ends at the first group that reaches that time.</summary>
    public static async Task<long> FindEndAsync(BackupReader reader, DateTimeOffset time, CancellationToken cancellationToken)
    {
        // The first write precedes the owner object, but a restore refuses any time before that object.
        var end = (await reader.ReadOwnerAsync(cancellationToken).ConfigureAwait(false))?.CreatedAt ?? 0;
        foreach (var batch in (await ListDirectoriesAsync(reader, cancellationToken).ConfigureAwait(false)).Chunk(MaxParallelGroups))
        {
            end = (await Task.WhenAll(batch.Select(FindGroupEndAsync)).ConfigureAwait(false)).Append(end).Max();
            if (end >= time.ToUnixTimeMilliseconds())
                break;
        }

        return end;

        async Task<long> FindGroupEndAsync(string directory)
        {
            try
            {
                return (await reader.FindRestorePointAsync(directory, time, cancellationToken).ConfigureAwait(false))?.EndTime ?? 0;
            }
            catch (BackupException error) when (!error.IsTransient)
            {
                return 0; // such a group proves nothing, and reports the error when it is restored itself
            }
        }
    }

    /// <summary>Searches backwards from a time for one at which none of the groups is in doubt. Returns null if it finds none.</summary>
    public static async Task<long?> FindExactTimeAsync(BackupReader reader, List<string> directories, long time, CancellationToken cancellationToken)
    {
        const int MaxSteps = 16;
        for (var step = 0; step < MaxSteps; step++)
        {
            var candidate = time;
            foreach (var batch in directories.Chunk(MaxParallelGroups))
            {
                try
                {
                    var at = DateTimeOffset.FromUnixTimeMilliseconds(candidate);
                    var points = await Task.WhenAll(batch.Select(directory => reader.FindRestorePointAsync(directory, at, cancellationToken))).ConfigureAwait(false);
                    time = points.OfType<RestorePoint>().Where(static point => RestorePlanCore.FindDoubt(point) is not null)
                        .Select(point => Math.Min(point.Time, candidate - 1)).Append(time).Min();
                }
                catch (BackupException error) when (!error.IsTransient)
                {
                    return null; // the candidate has expired or is damaged, which a restore to that time would report
                }
            }

            if (time == candidate)
                return time;
        }

        return null;
    }

    /// <summary>Returns the directories of the groups that had data at a time, and whose migration was not complete yet.</summary>
    public static async Task<List<string>> FindLaterMigrationSourcesAsync(BackupReader reader, long time, CancellationToken cancellationToken)
    {
        List<string> sources = [];
        foreach (var batch in (await ListDirectoriesAsync(reader, cancellationToken).ConfigureAwait(false)).Chunk(MaxParallelGroups))
        {
            var results = await Task.WhenAll(batch.Select(directory => IsSealedSinceAsync(reader, directory, time, cancellationToken))).ConfigureAwait(false);
            sources.AddRange(batch.Where((_, i) => results[i]));
        }

        return sources;
    }

    /// <summary>Whether a migration had sealed the group at that time in another history than the current one, and possibly with other data.</summary>
    public static async Task<bool> WasSealedInOtherHistoryAsync(
        GroupBackup group, BackupReader reader, RaftStatus status, DateTimeOffset time, CancellationToken cancellationToken)
    {
        var point = await reader.FindRestorePointAsync(group.GroupDirectory, time, cancellationToken).ConfigureAwait(false);
        if (point is not { Snapshot: var (_, manifest) } || point.Epoch.Record.History.Id == status.History?.Id)
            return false;
        var isSealed = manifest.IsSealed;
        await foreach (var entries in reader.ReadEntriesAsync(point, cancellationToken).ConfigureAwait(false))
            isSealed = IsSealedAfter(isSealed, entries);
        return isSealed;
    }

    // A sealed group accepts no commands, so its seal is in the last log object, or else in the last snapshot.
    private static async Task<bool> IsSealedSinceAsync(BackupReader reader, string directory, long time, CancellationToken cancellationToken)
    {
        const long MaxCopyMs = 600_000; // the target's backup starts only after the copy, which follows the seal
        var index = await reader.ReadIndexAsync(directory, cancellationToken).ConfigureAwait(false);
        if (index.FindBaseSnapshot(time) is null
            || await reader.FindEpochEndAsync(index, index.Snapshots[^1].Epoch, cancellationToken).ConfigureAwait(false) is not var (snapshot, chain)
            || chain.EndTime + MaxCopyMs < time)
            return false;
        var name = chain.Logs is [.., var log] ? log.Format(snapshot.Epoch) : snapshot.ManifestName;
        var body = (await reader.Client.ReadAsync(name, cancellationToken).ConfigureAwait(false)).Body?.Bytes ?? default;
        if (chain.Logs.Count == 0)
            return SnapshotManifest.Decode(body.Span) is { IsSealed: true };
        return IsSealedAfter(isSealed: false, (ObjectBodyBuffer.ReadEntries(body.Span) ?? []).Select(static item => item.Entry));
    }

    private static bool IsSealedAfter(bool isSealed, IEnumerable<LogEntry> entries)
    {
        foreach (var bytes in entries.Select(static entry => entry.Bytes))
        {
            if (ConfigEntry.IsConfigEntry(bytes.Span) && ConfigEntry.TryRead(bytes.Span, voterCount: 0, out var entry) && entry is { Change: ConfigChangeKind.Seal })
                isSealed = entry.IsSealed;
        }

        return isSealed;
    }
}
