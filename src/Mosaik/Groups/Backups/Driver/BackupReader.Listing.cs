using Mosaik.Groups.Backups.Protocol;

namespace Mosaik.Groups.Backups.Driver;

// Describes and verifies all restore points in a store.
internal sealed partial class BackupReader
{
    /// <summary>Lists the restore points of all groups. The method reads only names and metadata, so it does not detect damaged data.</summary>
    public Task<List<BackedUpGroup>> ListAsync(CancellationToken cancellationToken) => DescribeAllAsync(readsData: false, cancellationToken);

    /// <summary>Reads and checks every object that a restore point needs, and lists the points that are intact.</summary>
    public Task<List<BackedUpGroup>> VerifyAsync(CancellationToken cancellationToken) => DescribeAllAsync(readsData: true, cancellationToken);

    private async Task<List<BackedUpGroup>> DescribeAllAsync(bool readsData, CancellationToken cancellationToken)
    {
        List<BackedUpGroup> groups = [];
        var names = await client.ListAsync(BackupNames.Index, cancellationToken).ConfigureAwait(false);
        if (await ReadOwnerAsync(cancellationToken).ConfigureAwait(false) is null && names.Count > 0)
            throw BackupException.Damaged(DescribeDamage(BackupNames.Owner, exists: false), null);
        foreach (var folder in names.Select(static name => name.Split('/')).Where(static parts => parts.Length > 3).Select(static parts => parts[1]).Distinct(StringComparer.Ordinal))
        {
            // Retry once, because a concurrent upload or deletion can look like corruption.
            var group = await DescribeAsync(folder, readsData, cancellationToken).ConfigureAwait(false);
            groups.Add(group.Problems.Count == 0 ? group : await DescribeAsync(folder, readsData, cancellationToken).ConfigureAwait(false));
        }

        return [.. groups.OrderBy(static group => group.Name, StringComparer.Ordinal)];
    }

    private async Task<BackedUpGroup> DescribeAsync(string folder, bool readsData, CancellationToken cancellationToken)
    {
        var index = await ReadIndexAsync(folder, limit: -1, cancellationToken).ConfigureAwait(false);
        var group = index.Epochs is [.., var head] ? new BackedUpGroup(folder, head.Record.Name, head.Record.Label) : new BackedUpGroup(folder, folder, "");
        await TryAsync(() => PlanAsync(folder, long.MaxValue, cancellationToken)).ConfigureAwait(false);
        foreach (var epoch in index.Snapshots.GroupBy(static snapshot => snapshot.Epoch))
        {
            var logs = await ListLogsAsync(epoch.Key, 0, cancellationToken).ConfigureAwait(false);
            group.Bytes += logs.Sum(static log => log.Bytes);
            var previousEnd = 0UL;
            foreach (var snapshot in epoch)
            {
                var (continuesRange, start) = (previousEnd >= snapshot.Index, DateTimeOffset.FromUnixTimeMilliseconds(snapshot.Time));
                DateTimeOffset? end = null;
                previousEnd = 0;
                var problem = await TryAsync(async () =>
                {
                    var (point, last, hole) = await PlanFromAsync(index, snapshot, logs, cancellationToken).ConfigureAwait(false);
                    group.Bytes += point.Snapshot?.Manifest.Bytes ?? 0;
                    if (readsData)
                        await ReadAllAsync(point, cancellationToken).ConfigureAwait(false);
                    (previousEnd, end) = hole is null ? (last, DateTimeOffset.FromUnixTimeMilliseconds(point.Time)) : throw hole;
                }).ConfigureAwait(false);
                AddRange(group.Ranges, start, end ?? problem?.LastUsableTime, continuesRange);
            }
        }

        return group;

        async Task<BackupException?> TryAsync(Func<Task> check)
        {
            try
            {
                await check().ConfigureAwait(false);
                return null;
            }
            catch (BackupException error) when (!error.IsTransient)
            {
                if (!group.Problems.Exists(known => known.Message == error.Message))
                    group.Problems.Add(error);
                return error;
            }
        }
    }

    /// <summary>
    /// Adds the time range that a snapshot can restore. Earlier ranges are cut off at <paramref name="start"/>, because a restore always
    /// uses the latest snapshot before the requested time, even if that snapshot is corrupted.
    /// </summary>
    private static void AddRange(List<(DateTimeOffset From, DateTimeOffset To)> ranges, DateTimeOffset start, DateTimeOffset? end, bool continuesRange)
    {
        continuesRange &= ranges.RemoveAll(range => range.From >= start) == 0;
        if (ranges is [.., var last] && (continuesRange || last.To >= start))
            ranges[^1] = (last.From, continuesRange && end >= start ? end.Value : start.AddMilliseconds(-1));
        if (!continuesRange && end >= start)
            ranges.Add((start, end.Value));
    }

    public async Task ReadAllAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        await ReadPiecesAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
        await ReadEntriesAsync(point, cancellationToken).CountAsync(cancellationToken).ConfigureAwait(false);
    }
}
