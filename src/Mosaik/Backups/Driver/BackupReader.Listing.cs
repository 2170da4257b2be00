using Mosaik.Backups.Protocol;

namespace Mosaik.Backups.Driver;

// Reports, for each group in a backup store, the time ranges that can be restored and any damage. A restore point is a snapshot plus the
// log entries up to some time, so each snapshot covers the range from its own time to the end of the log that follows it. A group starts a
// new Raft log at each bootstrap, restore or recovery. The snapshots and entries of one such log form an epoch.
internal sealed partial class BackupReader
{
    /// <summary>Lists the restore points of all groups. The method reads only names and metadata, so it does not detect damaged data.</summary>
    public Task<List<BackedUpGroup>> ListAsync(CancellationToken cancellationToken) => DescribeAllAsync(new BackupQuery(VerifiesData: false), cancellationToken);

    /// <summary>Reads and checks every object that a restore point needs, and lists the points that are intact.</summary>
    public Task<List<BackedUpGroup>> VerifyAsync(CancellationToken cancellationToken) => DescribeAllAsync(new BackupQuery(VerifiesData: true), cancellationToken);

    public async Task<List<BackedUpGroup>> DescribeAllAsync(BackupQuery query, CancellationToken cancellationToken)
    {
        List<BackedUpGroup> groups = [];
        var names = await client.ListAsync(BackupNames.IndexRootPrefix, cancellationToken).ConfigureAwait(false);

        // A store that has backups must also have the owner object, which identifies the cluster that wrote them.
        if (await ReadOwnerAsync(cancellationToken).ConfigureAwait(false) is null && names.Count > 0)
            throw BackupException.Damaged(DescribeDamage(BackupNames.OwnerObject, exists: false), lastUsableTime: null);

        foreach (var directory in BackupIndex.ParseAll(names).Select(static index => index.GroupDirectory))
        {
            // Retry once, because a concurrent upload or deletion can look like corruption.
            var group = await DescribeAsync(directory, query, cancellationToken).ConfigureAwait(false);
            if (group is { Problems.Count: > 0 })
                group = await DescribeAsync(directory, query, cancellationToken).ConfigureAwait(false);
            if (group is not null)
                groups.Add(group);
        }

        return [.. groups.OrderBy(static group => group.Name, StringComparer.Ordinal)];
    }

    private async Task<BackedUpGroup?> DescribeAsync(string directory, BackupQuery query, CancellationToken cancellationToken)
    {
        // ReadIndexAsync throws for damage that affects a restore to maxTime. Avoid that here, so that the checks below report the damage.
        const long BeforeAllSnapshots = -1;
        var backupIndex = await ReadIndexAsync(directory, maxTime: BeforeAllSnapshots, cancellationToken).ConfigureAwait(false);
        var group = backupIndex.Epochs is [.., var latestEpoch]
            ? new BackedUpGroup(directory, latestEpoch.Record.Name, latestEpoch.Record.Label)
            : new BackedUpGroup(directory, directory, "");
        if (query.Group is { } name && name != group.Name)
            return null;

        // Check a restore of the latest state first, and then each snapshot with its log.
        await RunCheckAsync(() => PlanAsync(directory, maxTime: long.MaxValue, cancellationToken)).ConfigureAwait(false);
        var skippedCount = backupIndex.Snapshots.TakeWhile(snapshot => snapshot.Time <= query.Since?.ToUnixTimeMilliseconds()).Count() - 1;
        foreach (var epoch in backupIndex.Snapshots.Skip(skippedCount).GroupBy(static snapshot => snapshot.Epoch))
        {
            var logs = await ListLogsAsync(epoch.Key, afterIndex: epoch.First().Index, cancellationToken).ConfigureAwait(false);
            group.Bytes += logs.Sum(static log => log.Bytes) + await MeasureSnapshotsAsync(epoch.Key, cancellationToken).ConfigureAwait(false);
            var previousEndIndex = 0UL;
            foreach (var snapshot in epoch)
            {
                var continuesRange = previousEndIndex >= snapshot.Index; // the previous snapshot's log reaches this snapshot
                var startTime = DateTimeOffset.FromUnixTimeMilliseconds(backupIndex.GetStartTime(snapshot, logs));
                DateTimeOffset? endTime = null;
                previousEndIndex = 0; // stays 0 if the check fails, so that the next snapshot starts a new range
                var problem = await RunCheckAsync(async () =>
                {
                    // The names suffice for a log that reaches the next snapshot, so a listing needs no request per snapshot.
                    if (!query.VerifiesData && backupIndex.FindNextInEpoch(snapshot) is { } next && backupIndex.Epochs.Exists(e => e.Name == epoch.Key)
                        && new LogChain(snapshot, logs, next) is var chain && chain.EndIndex >= next.Index)
                    {
                        endTime = DateTimeOffset.FromUnixTimeMilliseconds(chain.EndTime);
                        previousEndIndex = chain.EndIndex;
                        return;
                    }

                    var (point, endIndex, missingLogError) =
                        await PlanFromSnapshotAsync(backupIndex, snapshot, logs, cancellationToken).ConfigureAwait(false);
                    if (query.VerifiesData)
                        await ReadAllAsync(point, cancellationToken).ConfigureAwait(false);
                    if (missingLogError is not null)
                        throw missingLogError;
                    endTime = DateTimeOffset.FromUnixTimeMilliseconds(point.Time);
                    previousEndIndex = endIndex;
                }).ConfigureAwait(false);
                AddRange(group.Ranges, startTime, endTime ?? problem?.LastUsableTime, continuesRange); // a damaged log is usable in part
            }
        }

        return group;

        // Runs a check. If the check finds damage, adds the error to the group's problems and returns it.
        async Task<BackupException?> RunCheckAsync(Func<Task> check)
        {
            try
            {
                await check().ConfigureAwait(false);
                return null;
            }
            catch (BackupException error) when (!error.IsTransient)
            {
                if (!group.Problems.Exists(knownProblem => knownProblem.Message == error.Message))
                    group.Problems.Add(error);
                return error;
            }
        }
    }

    private async Task<long> MeasureSnapshotsAsync(EpochName epoch, CancellationToken cancellationToken)
    {
        var sizes = await client.ListAsync(
            epoch.ChunkPrefix, parse: static item => Tuple.Create(item.Bytes), isLast: static (_, _) => false, cancellationToken).ConfigureAwait(false);
        return sizes.Sum(static size => size.Item1);
    }

    /// <summary>
    /// Adds the time range that a snapshot can restore. Earlier ranges are cut off at <paramref name="startTime"/>, because a restore always
    /// uses the latest snapshot before the requested time, even if that snapshot is corrupted.
    /// </summary>
    private static void AddRange(
        List<(DateTimeOffset From, DateTimeOffset To)> ranges, DateTimeOffset startTime, DateTimeOffset? endTime, bool continuesRange)
    {
        var removedCount = ranges.RemoveAll(range => range.From >= startTime);
        var extendsLastRange = continuesRange && removedCount == 0;
        if (ranges is [.., var last] && (extendsLastRange || last.To >= startTime))
            ranges[^1] = (last.From, startTime.AddMilliseconds(-1));
        if (endTime is not { } end || end < startTime)
            return; // the snapshot is unusable
        if (!extendsLastRange)
            ranges.Add((startTime, end));
        else if (ranges.Count > 0)
            ranges[^1] = (ranges[^1].From, end);
    }

    /// <summary>Reads and discards all data of a restore point. Reading throws if the data is damaged.</summary>
    public async Task ReadAllAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        await ReadStateChunksAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
        await ReadEntriesAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
    }
}
