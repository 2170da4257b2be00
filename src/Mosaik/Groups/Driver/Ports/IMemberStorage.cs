using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>One member's access to the data directory. Only the group's event loop uses it.</summary>
internal interface IMemberStorage
{
    /// <summary>Searches for stored groups with the same name or key, skipping the groups that are open on this node.</summary>
    /// <exception cref="StorageException">The directory cannot be read.</exception>
    Task<DirectoryScan> ScanAsync(ILocalGroups localGroups);

    /// <summary>Reserves the group's directory. With <paramref name="discard"/>, the stored files are archived when the journal opens.</summary>
    IJournal CreateJournal(ILogStore log, HistoryDiscard? discard);

    /// <summary>Waits until the disk has completed a job, or until the timeout. Used while the member is closing.</summary>
    /// <exception cref="DiskTimeoutException">The disk does not respond.</exception>
    ValueTask WaitWhileClosingAsync(TimeSpan timeout);

    /// <summary>Logs that the group starts empty although the directory has another group with the same key or name.</summary>
    void LogEmptyStart(GroupId relatedGroup);
}
