using Mosaik.Groups.Backups.Protocol;

namespace Mosaik.Groups.Backups.Driver;

// Describes and verifies all restore points in a store. A group's backup has one epoch (section) for each independent Raft log.
internal sealed partial class BackupReader
{
    /// <summary>Lists the restore points of all groups. The method reads only names and metadata, so it does not detect damaged data.</summary>
    public Task<List<BackedUpGroup>> ListAsync(CancellationToken cancellationToken) => DescribeAllAsync(verifyData: false, cancellationToken);

    /// <summary>Reads and checks every object that a restore point needs, and lists the points that are intact.</summary>
    public Task<List<BackedUpGroup>> VerifyAsync(CancellationToken cancellationToken) => DescribeAllAsync(verifyData: true, cancellationToken);

    private async Task<List<BackedUpGroup>> DescribeAllAsync(bool verifyData, CancellationToken cancellationToken)
    {
        List<BackedUpGroup> groups = [];
        var names = await client.ListAsync(BackupNames.IndexRootPrefix, cancellationToken).ConfigureAwait(false);
        if (await ReadOwnerAsync(cancellationToken).ConfigureAwait(false) is null && names.Count > 0)
            throw BackupException.Damaged(DescribeDamage(BackupNames.OwnerObject, exists: false), null);
        foreach (var directory in names.Select(static name => name.Split('/')).Where(static parts => parts.Length > 3).Select(static parts => parts[1]).Distinct(StringComparer.Ordinal))
        {
            // Retry once, because a concurrent upload or deletion can look like corruption.
            var group = await DescribeAsync(directory, verifyData, cancellationToken).ConfigureAwait(false);
            groups.Add(group.Problems.Count == 0 ? group : await DescribeAsync(directory, verifyData, cancellationToken).ConfigureAwait(false));
        }

        return [.. groups.OrderBy(static group => group.Name, StringComparer.Ordinal)];
    }

    private async Task<BackedUpGroup> DescribeAsync(string directory, bool verifyData, CancellationToken cancellationToken)
    {
        var backupListing = await ReadIndexAsync(directory, maxTime: -1, cancellationToken).ConfigureAwait(false); // -1 tolerates damaged epochs
        var group = backupListing.Epochs is [.., var latestEpoch] ? new BackedUpGroup(directory, latestEpoch.Record.Name, latestEpoch.Record.Label) : new BackedUpGroup(directory, directory, "");
        await RunCheckAsync(() => PlanAsync(directory, long.MaxValue, cancellationToken)).ConfigureAwait(false);
        foreach (var epoch in backupListing.Snapshots.GroupBy(static snapshot => snapshot.Epoch))
        {
            var logs = await ListLogsAsync(epoch.Key, 0, cancellationToken).ConfigureAwait(false);
            group.Bytes += logs.Sum(static log => log.Bytes);
            var previousEndIndex = 0UL;
            foreach (var snapshot in epoch)
            {
                var (continuesRange, startTime) = (previousEndIndex >= snapshot.Index, DateTimeOffset.FromUnixTimeMilliseconds(snapshot.Time));
                DateTimeOffset? endTime = null;
                previousEndIndex = 0;
                var problem = await RunCheckAsync(async () =>
                {
                    var (point, last, missingLogError) = await PlanFromSnapshotAsync(backupListing, snapshot, logs, cancellationToken).ConfigureAwait(false);
                    group.Bytes += point.Snapshot?.Manifest.TotalBytes ?? 0;
                    if (verifyData)
                        await ReadAllAsync(point, cancellationToken).ConfigureAwait(false);
                    (previousEndIndex, endTime) = missingLogError is null ? (last, DateTimeOffset.FromUnixTimeMilliseconds(point.Time)) : throw missingLogError;
                }).ConfigureAwait(false);
                AddRange(group.Ranges, startTime, endTime ?? problem?.LastUsableTime, continuesRange);
            }
        }

        return group;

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

    /// <summary>
    /// Adds the time range that a snapshot can restore. Earlier ranges are cut off at <paramref name="startTime"/>, because a restore always
    /// uses the latest snapshot before the requested time, even if that snapshot is corrupted.
    /// </summary>
    private static void AddRange(List<(DateTimeOffset From, DateTimeOffset To)> ranges, DateTimeOffset startTime, DateTimeOffset? endTime, bool continuesRange)
    {
        continuesRange &= ranges.RemoveAll(range => range.From >= startTime) == 0;
        if (ranges is [.., var last] && (continuesRange || last.To >= startTime))
            ranges[^1] = (last.From, continuesRange && endTime >= startTime ? endTime.Value : startTime.AddMilliseconds(-1));
        if (!continuesRange && endTime >= startTime)
            ranges.Add((startTime, endTime.Value));
    }

    public async Task ReadAllAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        await ReadStateChunksAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
        await ReadEntriesAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
    }
}
