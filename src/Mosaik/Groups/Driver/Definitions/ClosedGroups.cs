using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Finds the groups that the data directory holds and the application has not opened, so that the node announces them. Without that, a replica
/// with an empty disk would bootstrap a second group of the same name after a rollback (docs/protocol/definitions.md#closed-groups).
/// </summary>
internal sealed class ClosedGroups(GroupsContext context, DataFolder data)
{
    /// <summary>A group that the application has not opened this long after the start counts as closed, and no longer as about to be opened.</summary>
    private static readonly TimeSpan OpeningTime = TimeSpan.FromSeconds(3);

    /// <summary>Announces the stored groups before the node contacts any peer. Returns false if there are none. The call blocks.</summary>
    public bool AnnounceAtStart() => Announce(SightingFacts.None);

    /// <summary>Waits for <see cref="OpeningTime"/>, and then announces the groups that are still not open as closed.</summary>
    public async Task ConfirmAsync(CancellationToken cancellationToken)
    {
        try
        {
            await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(OpeningTime, cancellationToken).ConfigureAwait(false);
            await data.Workers.RunAsync(() => Announce(SightingFacts.Closed)).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private bool Announce(SightingFacts facts)
    {
        try
        {
            var groups = Find().Take(DefinitionRegistry.MaxClosedGroups).ToList();
            groups.ForEach(found => context.Definitions.AnnounceClosed(found.Family, found.Group with { Facts = found.Group.Facts | facts }));
            return groups.Count > 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            DefinitionsLog.DirectoryNotListed(context.Logger, error, data.Groups.Path);
            return false;
        }
    }

    private IEnumerable<(UniqueId Family, GroupSighting Group)> Find()
    {
        foreach (var (id, file) in data.Index.Find(static _ => true))
        {
            if (file.Definition is not { } text || Safety.TryParse(file.Safety) is not Safety.MajorityProfile safety)
                continue;
            var family = UniqueId.From(text);
            if (!context.Definitions.IsOpen(family) && FolderProbe.Of(data.Groups.Open($"{id}"), file).HasEntries)
                yield return (family, new GroupSighting(id, safety, SightingFacts.Bootstrapped | SightingFacts.Stored | SightingFacts.Suspended));
        }
    }
}
