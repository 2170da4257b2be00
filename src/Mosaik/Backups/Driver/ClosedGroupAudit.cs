using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Backups.Driver;

/// <summary>Finds the groups in the data directory that the backup lacks, because no replica has opened them since the backup was enabled.</summary>
internal sealed class ClosedGroupAudit(GroupsContext context, NodeDataDirectory dataDirectory, BackupClient client)
{
    private static readonly TimeSpan FirstDelay = TimeSpan.FromMinutes(2), Interval = TimeSpan.FromHours(1);

    private volatile List<(GroupId Id, GroupFile File)> _missingGroups = [];

    /// <summary>Why the last check has failed, or null. Thread-safe.</summary>
    public string? Error { get; private set; }

    /// <summary>The names of the groups that the backup lacks. Thread-safe.</summary>
    public IEnumerable<string> MissingGroups =>
        _missingGroups.Where(group => context.Definitions.Find(group.Id) is null).Select(static group => group.File.Name ?? $"{group.Id:S}");

    public async Task RunAsync(CancellationToken stopToken)
    {
        for (var delay = FirstDelay; ; delay = Error is null && _missingGroups.Count == 0 ? Interval : FirstDelay)
        {
            try
            {
                await client.DelayAsync(delay, stopToken).ConfigureAwait(false);
                _missingGroups = await FindMissingGroupsAsync(stopToken).ConfigureAwait(false);
                Error = null;
            }
            catch (OperationCanceledException)
            {
                return; // the node is stopping
            }
            catch (Exception error) when (error is BackupException or IOException or UnauthorizedAccessException)
            {
                Error = error is BackupException ? error.Message : $"reading the data directory fails with {error.GetType().Name}";
            }
        }
    }

    private async Task<List<(GroupId Id, GroupFile File)>> FindMissingGroupsAsync(CancellationToken stopToken)
    {
        List<(GroupId Id, GroupFile File)> groups = [];
        await dataDirectory.Workers.RunAsync(() => groups = dataDirectory.GroupFiles.Find(static _ => true).FindAll(IsClosedWithData))
            .AsTask().WaitAsync(stopToken).ConfigureAwait(false);
        if (groups.Count == 0)
            return groups;

        // A closed group's directory in the store is unknown, but the names of its snapshots contain its history id.
        var names = await client.ListAsync(BackupNames.IndexRootPrefix, stopToken).ConfigureAwait(false);
        var histories = BackupIndex.ParseAll(names).SelectMany(static index => index.Snapshots)
            .Select(static snapshot => snapshot.Epoch.ShortHistoryId).ToHashSet(StringComparer.Ordinal);
        return groups.FindAll(group => group.File.History is not { } history || !histories.Contains(BackupNames.Abbreviate(history.Id)));
    }

    private bool IsClosedWithData((GroupId Id, GroupFile File) group) =>
        context.Definitions.Find(group.Id) is null
        && group.File is { Label: not nameof(NoOp), History: not { AwaitsFirstWrite: true } }
        && group.File.Safety != Safety.Available.SettingValue
        && DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{group.Id}"), group.File).HasEntries;
}
