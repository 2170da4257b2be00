using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Storage.Driver;

/// <summary>Runs one member's disk operations, from the scan of the data directory until its journal is closed.</summary>
internal sealed class MemberStorage(GroupContext context, NodeDataDirectory dataDirectory, Func<bool> isLeaving) : IMemberStorage
{
    private readonly DiskJobTracker _jobs = new(context, dataDirectory.Workers, isLeaving);

    public async Task<DirectoryScan> ScanAsync(ILocalGroups localGroups)
    {
        // The scan can reuse any directory listing that another group starts from now on.
        var earlierListings = dataDirectory.GroupFiles.ListingCount;

        // Only a few jobs marked opensGroup run at a time. With many groups, that limit keeps the scans from occupying all disk threads.
        var hasManyGroups = context.NodeContext.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups;
        DirectoryScan? scan = null;
        try
        {
            await _jobs.RunAsync(
                () => scan = DirectoryScanner.Run(dataDirectory, context, localGroups, earlierListings),
                opensGroup: hasManyGroups).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw dataDirectory.ToStorageException(dataDirectory.GroupsDirectory.Path, error);
        }

        return scan!; // the job has succeeded
    }

    public IJournal CreateJournal(ILogStore log, HistoryDiscard? discard) =>
        new JournalDriver(context, dataDirectory, _jobs, log) { DiscardedHistory = discard };

    public ValueTask WaitWhileClosingAsync(TimeSpan timeout) => _jobs.WaitAsync(timeout, isClosing: true);

    public void LogEmptyStart(GroupId relatedGroup) => StorageLog.StartsEmptyWithRelatedGroup(
        context.Logger, context.GroupId, WireNames.FormatForDisplay(context.Label), dataDirectory.GetGroupPath(relatedGroup));
}
