using Mosaik.Groups.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// The result of searching the data directory for stored groups that conflict with the group being opened: they have the same name but
/// different settings, and therefore a different id (docs/protocol/definitions.md#on-the-disk).
/// </summary>
/// <param name="Groups">The conflicting groups, plus the group being opened if it is stored too. Empty if there is no conflict.</param>
/// <param name="SeedMembers">
/// The last known members of the seed group, or empty if there is none. The seed group is a stored group in Available mode whose data can
/// be converted to Majority mode.
/// </param>
/// <param name="RelatedGroups">The ids of all other stored groups that have the same key or name, whether or not they conflict.</param>
internal sealed record DirectoryScan(IReadOnlyList<DiscoveredGroup> Groups, IReadOnlyList<PeerId> SeedMembers, IReadOnlyList<GroupId> RelatedGroups)
{
    /// <summary>Scans the data directory. The call blocks.</summary>
    /// <param name="data">The data directory.</param>
    /// <param name="context">The group's context.</param>
    /// <param name="local">The other groups on this node. Directories of groups that are currently open are skipped.</param>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static DirectoryScan Run(DataFolder data, GroupContext context, ILocalGroups local)
    {
        var (own, metadata) = (context.Definition, context.Metadata);
        var related = data.Index.Find(file => HasOtherSecret(context, file)
            || file.Family == metadata.Family || file.Definition == metadata.Definition || (metadata.Identity is not null && file.Identity == metadata.Identity));
        related.RemoveAll(r => local.IsOpen(r.Id));
        var others = related.Where(r => r.Id != own.Id).Select(static r => r.Id).ToList();
        var conflicting = related.FindAll(r => Conflicts(context, r.Id, r.File) || HasOtherSecret(context, r.File));
        if (conflicting.TrueForAll(r => r.Id == own.Id))
            return new DirectoryScan([], [], others);
        var groups = conflicting.ConvertAll(r => Inspect(data, r.Id, r.File));

        // BaseId is the id that this group has in Available mode, and a variant is a group that differs only in its safety mode.
        var seed = groups.FindIndex(g => g.Id == own.BaseId && g.HasFlags(GroupStateFlags.Stored));
        if (own.Safety is not Safety.MajorityProfile || seed < 0 || groups.Exists(g => g.Id != own.BaseId && g.HasFlags(GroupStateFlags.Stored) && own.IsVariant(g)))
            return new DirectoryScan(groups, [], others);
        var (log, restored) = SeedConversion.Read(data.Groups.Open($"{own.BaseId}"), own.BaseId, context.Random);
        groups[seed] = groups[seed] with { Seed = log.Last };
        return new DirectoryScan(groups, restored.HardState.KnownPeers, others);
    }

    /// <summary>
    /// Whether a directory holds this collection from before its secret was added. A node with the strict policy (<c>AddMosaikCluster</c>)
    /// also detects a changed or removed secret. Other nodes allow that, because existing applications may use one name with a secret per
    /// tenant.
    /// </summary>
    private static bool HasOtherSecret(GroupContext context, GroupFile file) =>
        (context.Definition.FamilyWithoutSecret is { } family && file.Definition == $"{family}")
        || (context.Node.Policy.IsStrict && context.Options.Collection is { Name: var name } && file.Name == name && file.Label == context.Label);

    private static bool Conflicts(GroupContext context, GroupId id, GroupFile file)
    {
        var metadata = context.Metadata;
        if (Safety.TryParse(file.Safety) is { } safety && GroupIdentity.WithSafety(context.Definition.BaseId, safety) == id)
            return true;

        // Files from earlier releases have no definition fingerprint and were matched by group key alone. For a collection that proves a
        // conflict, because the key is derived from the name. Other groups can share a key without being related.
        return file.Definition is null
            ? context.Options.Collection is not null
            : file.Definition == metadata.Definition || (metadata.Identity is not null && file.Identity == metadata.Identity);
    }

    private static DiscoveredGroup Inspect(DataFolder data, GroupId id, GroupFile file)
    {
        var (probe, safety) = (FolderProbe.Of(data.Groups.Open($"{id}"), file), Safety.TryParse(file.Safety));
        var facts = (probe.HasEntries ? GroupStateFlags.Bootstrapped | GroupStateFlags.Stored : GroupStateFlags.None)
            | (probe.HasTerm && safety == Safety.Available ? GroupStateFlags.Bootstrapped : GroupStateFlags.None)
            | (file.ConvertedFrom is null ? GroupStateFlags.None : GroupStateFlags.Converted);
        return new DiscoveredGroup(id, safety, facts) { Description = GroupFile.DescriptionOf(file.Label) };
    }
}
