using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Searches the data directory for stored groups that conflict with the group being opened
/// (docs/protocol/definitions.md#on-the-disk). A conflicting group has the same name but different settings, and therefore a different id.
/// <para>For example, a map was stored in Available mode (no quorum) and is now opened in Majority mode. Without the scan, the map would
/// silently start empty. Here the stored group can be the <i>conversion source</i>: its data becomes the new group's initial state.</para>
/// <para>Each group's directory has a metadata file (<see cref="GroupFile"/>). The scan compares the fingerprints (hashes) in that file:
/// KeyFingerprint for the group key, which members need in order to join, and DefinitionFingerprint for the name.</para>
/// </summary>
internal static class DirectoryScanner
{
    /// <summary>Scans the data directory, skipping the groups that are currently open on this node. The call blocks.</summary>
    /// <remarks>
    /// Scans share directory listings. <paramref name="earlierListings"/> is the number of listings made before this scan was requested
    /// (<see cref="GroupFileIndex.ListingCount"/>). Only a later listing is recent enough to be reused.
    /// </remarks>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static DirectoryScan Run(NodeDataDirectory dataDirectory, GroupContext context, ILocalGroups localGroups, long earlierListings)
    {
        var definition = context.Definition;
        var metadata = context.Metadata; // the metadata file that the group being opened would write
        var related = dataDirectory.GroupFiles.Find(
            file => HasDifferentSecret(context, file) || file.KeyFingerprint == metadata.KeyFingerprint || HasSameName(file, metadata),
            earlierListings);
        related.RemoveAll(r => localGroups.IsOpen(r.Id));
        var relatedIds = related.Where(r => r.Id != definition.Id).Select(static r => r.Id).ToList();
        var conflicting = related.FindAll(r => IsSameOrConflictingGroup(context, r.Id, r.File) || HasDifferentSecret(context, r.File));
        if (conflicting.TrueForAll(r => r.Id == definition.Id))
            return new DirectoryScan([], [], relatedIds);
        var groups = conflicting.ConvertAll(r => Inspect(dataDirectory, r.Id, r.File));

        // IdWithoutSafety is the group's id in Available mode. That group is the conversion source only if no other mode has stored data.
        var sourceId = definition.IdWithoutSafety;
        var sourceIndex = groups.FindIndex(g => g.Id == sourceId && g.HasFlags(GroupStateFlags.Stored));
        bool IsStoredInOtherMode(DiscoveredGroup g) => g.Id != sourceId && g.HasFlags(GroupStateFlags.Stored) && definition.MatchesIgnoringSafety(g);
        if (definition.Safety is not Safety.MajorityProfile || sourceIndex < 0 || groups.Exists(IsStoredInOtherMode))
            return new DirectoryScan(groups, ConversionSourceMembers: [], relatedIds);

        // Read where the conversion source's log ends, and who its members were.
        var (log, restored) = JournalConversion.Read(dataDirectory.GroupsDirectory.OpenDirectory($"{sourceId}"), sourceId, context.Random);
        groups[sourceIndex] = groups[sourceIndex] with { ConversionSourceEnd = log.Last };
        return new DirectoryScan(groups, restored.HardState.KnownPeers, relatedIds);
    }

    /// <summary>Compares the names. A group registered with the .NET host has a second fingerprint, which survives a change of its key.</summary>
    private static bool HasSameName(GroupFile file, GroupFile metadata) =>
        file.DefinitionFingerprint == metadata.DefinitionFingerprint
        || (metadata.RegistrationFingerprint is not null && file.RegistrationFingerprint == metadata.RegistrationFingerprint);

    /// <summary>Whether a directory may hold this collection under another collection secret, which changes the fingerprints.</summary>
    private static bool HasDifferentSecret(GroupContext context, GroupFile file)
    {
        // FamilyWithoutSecret is the DefinitionFingerprint that this collection would have without its secret.
        if (context.Definition.FamilyWithoutSecret is { } fingerprintWithoutSecret && file.DefinitionFingerprint == $"{fingerprintWithoutSecret}")
            return true; // the collection was stored before its secret was added

        // Only the strict policy (AddMosaikCluster) detects a changed or removed secret. Other applications may use one secret per tenant.
        if (!context.NodeContext.Policy.IsStrict || context.Options.Collection is not { } collection)
            return false;
        return file.Name == collection.Name && file.Label == context.Label;
    }

    private static bool IsSameOrConflictingGroup(GroupContext context, GroupId id, GroupFile file)
    {
        var metadata = context.Metadata;
        if (Safety.TryParse(file.Safety) is { } safety && GroupIdentity.WithSafety(context.Definition.IdWithoutSafety, safety) == id)
            return true; // the group being opened, in the same or another safety mode

        // Files from earlier releases have no definition fingerprint and were matched by group key alone. For a collection that proves a
        // conflict, because the key is derived from the name. Other groups can share a key without being related.
        return file.DefinitionFingerprint is null ? context.Options.Collection is not null : HasSameName(file, metadata);
    }

    private static DiscoveredGroup Inspect(NodeDataDirectory dataDirectory, GroupId id, GroupFile file)
    {
        var probe = DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file);
        var safety = Safety.TryParse(file.Safety);
        var flags = probe.HasEntries ? GroupStateFlags.Bootstrapped | GroupStateFlags.Stored : GroupStateFlags.None;
        if (probe.HasTerm && safety == Safety.Available) // in this mode, a stored Raft term suffices even if the log is empty
            flags |= GroupStateFlags.Bootstrapped;
        if (file.ConvertedFrom is not null)
            flags |= GroupStateFlags.Converted;
        return new DiscoveredGroup(id, safety, flags) { Description = GroupDefinition.RemoveCollectionId(file.Label) };
    }
}
