namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>Decides whether a reader without data leaves its own group for the one that the writers have (docs/protocol/definitions.md#readers).</summary>
internal static class WriterDefinitions
{
    /// <summary>Returns the group with other settings that the reader should join, or null if it stays in its own.</summary>
    /// <param name="definition">The reader's definition.</param>
    /// <param name="diskGroups">The groups of the same name in the local data directory.</param>
    /// <param name="announcedGroups">The groups of the same name that are open on any node.</param>
    public static DiscoveredGroup? Choose(GroupDefinition definition, IEnumerable<DiscoveredGroup> diskGroups, IEnumerable<DiscoveredGroup> announcedGroups)
    {
        var storedGroups = diskGroups.Where(static group => group.HasFlags(GroupStateFlags.Stored)).ToList();
        if (storedGroups.Exists(IsOwn))
            return null;

        // The best evidence decides: a running group, then the reader's stored copy, then writers that have yet to bootstrap.
        var openGroups = announcedGroups.Where(static group => !group.HasFlags(GroupStateFlags.Suspended)).ToList();
        List<DiscoveredGroup>[] evidence =
            [openGroups.FindAll(static group => group.IsRunning), storedGroups, openGroups.FindAll(static group => group.HasFlags(GroupStateFlags.Voter))];
        if (Array.Find(evidence, static groups => groups.Count > 0) is not { } best || best.Exists(IsOwn))
            return null;

        // Several collections with one name, as during a migration, are ambiguous. The reader then reports a conflict.
        return best.DistinctBy(static group => group.Id).ToList() is [var only] ? only : null;

        // The resolver joins a group that differs only in its voter count.
        bool IsOwn(DiscoveredGroup group) => group.Id == definition.Id
            || (definition.Safety is Safety.MajorityProfile && group.Safety is Safety.MajorityProfile && definition.MatchesIgnoringSafety(group));
    }
}
