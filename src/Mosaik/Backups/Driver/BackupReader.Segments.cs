using System.Runtime.CompilerServices;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Backups.Driver;

// Lets a restore search the backups of other groups. A search goes backwards by segments: a snapshot and the log that follows it.
internal sealed partial class BackupReader
{
    /// <summary>Returns the directories and names of the groups whose latest epoch matches a condition.</summary>
    public async Task<List<(string Directory, string Name)>> ListGroupsAsync(Func<EpochRecord, bool> isMatch, CancellationToken cancellationToken)
    {
        List<(string, string)> groups = [];
        var names = await client.ListAsync(BackupNames.NamesPrefix, cancellationToken).ConfigureAwait(false);
        foreach (var batch in names.Select(static name => name[(name.LastIndexOf('/') + 1)..]).Distinct(StringComparer.Ordinal).Chunk(MaxParallelRequests))
        {
            // With a time before all snapshots, damage to an unrelated group is no error.
            foreach (var index in await Task.WhenAll(batch.Select(directory => ReadIndexAsync(directory, maxTime: -1, cancellationToken))).ConfigureAwait(false))
            {
                if (index.Epochs is [.., { Record: var record }] && isMatch(record))
                    groups.Add((index.GroupDirectory, record.Name));
            }
        }

        return groups;
    }

    /// <summary>Returns the segment before a point's snapshot, which may belong to an earlier epoch, or null if there is none.</summary>
    public async Task<RestorePoint?> FindPreviousSegmentAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        if (point.Snapshot is not var (current, _) || point.Index.Snapshots.TakeWhile(other => other != current).LastOrDefault() is not { } snapshot)
            return null;
        var logs = await ListLogsAsync(snapshot.Epoch, snapshot.Index, cancellationToken).ConfigureAwait(false);
        var (segment, _, _) = await PlanFromSnapshotAsync(point.Index, snapshot, logs, cancellationToken).ConfigureAwait(false);
        return segment with { LastWriteTime = point.LastWriteTime };
    }

    /// <summary>Whether the snapshot after a point's segment belongs to a later term than the end of that segment.</summary>
    public async Task<bool> HasLeaderChangedAfterAsync(RestorePoint point, CancellationToken cancellationToken)
    {
        if (point.Snapshot is not var (snapshot, manifest) || point.Index.FindNextInEpoch(snapshot) is not { } next)
            return false;
        var lastTerm = manifest.Term;
        if (point.Logs is [.., var log])
        {
            var (_, body) = await client.ReadAsync(log.Format(snapshot.Epoch), cancellationToken).ConfigureAwait(false);
            if (body is null || log.ReadEntries(body) is not [.., var last])
                return false;
            lastTerm = last.Entry.Term;
        }

        return await ReadManifestAsync(next, cancellationToken).ConfigureAwait(false) is { } nextManifest && lastTerm < nextManifest.Term;
    }

    /// <summary>Reads the commands after a point's snapshot. The group must be one whose leader gives each command a timestamp.</summary>
    public async IAsyncEnumerable<(ulong Index, long Time, ReadOnlyMemory<byte> Command)> ReadCommandsAsync(
        RestorePoint point, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var index = point.Snapshot?.Name.Index ?? 0;
        await foreach (var entries in ReadEntriesAsync(point, cancellationToken).ConfigureAwait(false))
        {
            foreach (var entry in entries)
            {
                index++;
                if (entry.Bytes.Span is [(byte)EntryKind.Command, .. var command] && AgreedClock.TryRead(ref command, out var time))
                    yield return (index, AgreedClock.ClearRewindFlag(time), entry.Bytes[^command.Length..]);
            }
        }
    }
}
