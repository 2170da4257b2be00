using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Announces closed groups to peers. A closed group is stored in the data directory but has not been opened by the application, for example
/// after a deployment rollback. Without the announcement, a replica with an empty disk would bootstrap a second group with the same name
/// (docs/protocol/definitions.md#closed-groups).
/// </summary>
/// <remarks>
/// There are two announcements. At startup, the node announces the stored groups, because the application has not opened any yet. After a
/// grace period, it adds the flag <c>Closed</c> to those that are still not open, so that peers do not stay unready while waiting for them.
/// </remarks>
internal sealed class ClosedGroupAnnouncer(GroupsContext context, NodeDataDirectory dataDirectory)
{
    /// <summary>
    /// How long after startup the application is expected to open its groups. A stored group that is still not open then is considered
    /// closed.
    /// </summary>
    private static readonly TimeSpan OpenGracePeriod = TimeSpan.FromSeconds(3);

    /// <summary>Announces the stored groups before the node contacts any peer. Returns false if there are none. The call blocks.</summary>
    public bool TryAnnounceStoredGroups() => Announce(GroupStateFlags.None);

    /// <summary>Waits for <see cref="OpenGracePeriod"/>, and then announces the groups that are still not open as closed.</summary>
    public async Task AnnounceAfterGracePeriodAsync(CancellationToken cancellationToken)
    {
        try
        {
            await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(OpenGracePeriod, cancellationToken).ConfigureAwait(false);
            await dataDirectory.Workers.RunAsync(() => Announce(GroupStateFlags.Closed)).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private bool Announce(GroupStateFlags flags)
    {
        try
        {
            var files = dataDirectory.GroupFiles.Find(static file => file.DefinitionFingerprint is not null);
            context.Definitions.StoredAtStart ??= ListByFamily(files);
            var groups = EnumerateStoredGroups(files).Take(DefinitionRegistry.MaxClosedGroups).ToList();
            foreach (var (family, group) in groups)
                context.Definitions.AnnounceClosed(family, group with { Flags = group.Flags | flags });
            return groups.Count > 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            DefinitionsLog.DirectoryNotListed(context.Logger, error, dataDirectory.GroupsDirectory.Path);
            return false;
        }
    }

    // A member leaves an empty directory behind when it adopts another format. Only a family with several directories can have one.
    private ILookup<UniqueId, DiscoveredGroup> ListByFamily(List<(GroupId Id, GroupFile File)> files) => (
        from family in files.GroupBy(static entry => entry.File.DefinitionFingerprint, StringComparer.Ordinal)
        from stored in family
        where !family.Skip(1).Any() || DirectoryScanner.HasEntries(dataDirectory, stored.Id, stored.File)
        select (Family: UniqueId.From(family.Key), Group: new DiscoveredGroup(stored.Id, Safety.TryParse(stored.File.Safety), GroupStateFlags.None)))
        .ToLookup(static stored => stored.Family, static stored => stored.Group);

    // Lists the stored groups that use a quorum, have log entries, and are not open.
    private IEnumerable<(UniqueId Family, DiscoveredGroup Group)> EnumerateStoredGroups(List<(GroupId Id, GroupFile File)> files)
    {
        foreach (var (id, file) in files)
        {
            if (file.DefinitionFingerprint is not { } familyText || Safety.TryParse(file.Safety) is not Safety.MajorityProfile safety)
                continue;
            var family = UniqueId.From(familyText); // the id that all groups with this name share, whatever their settings

            // Suspended tells peers that this node takes no part in the group, although it has the data.
            const GroupStateFlags Flags = GroupStateFlags.Bootstrapped | GroupStateFlags.Stored | GroupStateFlags.Suspended;
            if (!context.Definitions.IsOpen(family) && DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file).HasEntries)
                yield return (family, new DiscoveredGroup(id, safety, Flags));
        }
    }
}
