using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>What consensus needs from a node's data directory. The <c>Storage</c> module implements it. Thread-safe.</summary>
internal interface INodeStorage
{
    /// <summary>The file of cluster ids, or null in the machine directory, which belongs to no cluster.</summary>
    IClusterIdStore? ClusterIds { get; }

    /// <summary>Creates a group's lock if other processes use the same directory. Otherwise returns null.</summary>
    IDirectoryLock? CreateLock(GroupContext group, Func<bool> isLeaving) => null;

    /// <summary>Announces the stored groups before the node contacts any peer. Returns false if there are none. The call blocks.</summary>
    bool TryAnnounceStoredGroups();

    /// <summary>Waits for the application to open its groups, and then announces the remaining stored groups as closed.</summary>
    Task AnnounceClosedGroupsAsync(CancellationToken cancellationToken);

    /// <summary>Keeps suspected renames beyond this process, because the next process no longer sees their names as added.</summary>
    void RememberRenames(IEnumerable<NameRecord> records);

    /// <summary>Gives a starting member access to the disk. Once <paramref name="isLeaving"/> returns true, waits for the disk time out.</summary>
    IMemberStorage CreateMemberStorage(GroupContext group, Func<bool> isLeaving);

    /// <summary>Waits briefly for the writes to the files that belong to no group, so that they end before the directory is unlocked.</summary>
    Task StopAsync();
}
