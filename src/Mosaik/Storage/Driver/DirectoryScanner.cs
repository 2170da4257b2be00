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
    /// <summary>The maximum number of directories that one scan examines for data that nobody opens.</summary>
    private const int MaxUnopenedGroups = 8;

    /// <summary>A collection name that is stored under this many other secrets is assumed to have one secret per tenant.</summary>
    private const int MinTenantCount = 3;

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
            file => HasDifferentSecret(context, file) || file.KeyFingerprint == metadata.KeyFingerprint || HasSameName(file, metadata)
                || MayHaveOtherSignature(context, file, metadata),
            earlierListings);
        related.RemoveAll(r => localGroups.IsOpen(r.Id));
        if (context.Migrator is { } migrator) // the source's own scan handles its directories from other safety modes
            related.RemoveAll(r => IsSameGroup(migrator.SourceIdWithoutSafety, r.Id, r.File));
        var mayShareName = context.Options.Collection is not null || context is { Name: not null, HostedId: null, Variants: not null };
        var namesakes = !mayShareName || context.Options.AllowEmptyStart ? [] : dataDirectory.GroupFiles.Find(
            file => file.Name == metadata.Name && file.Label == metadata.Label && file.KeyFingerprint != metadata.KeyFingerprint,
            earlierListings, MinTenantCount);
        var unopenedIds = FindUnopenedGroups(dataDirectory, context, localGroups, related, namesakes);
        var relatedIds = related.Where(r => r.Id != definition.Id).Select(static r => r.Id).Union(unopenedIds).ToList();
        var scan = new DirectoryScan(ConflictingGroups: [], ConversionSourceMembers: [], relatedIds)
        {
            UnopenedGroups = unopenedIds,
            Containers = context.Options.DataOwner?.EmptyStartGuard is not { } guard ? [] :
            [
                .. dataDirectory.GroupFiles.Find(file => guard.IsContainer(file.Label), earlierListings)
                    .Where(r => !localGroups.WasOpen(r.Id) && r.File.History is { AwaitsFirstWrite: false })
                    .Select(static r => r.File.DefinitionFingerprint).OfType<string>().Select(static family => UniqueId.From(family)),
            ],
            HasNamesake = namesakes.Exists(r => localGroups.WasOpen(r.Id) || HasEntries(dataDirectory, r.Id, r.File)),
        };
        var variants = relatedIds.Count > 0 ? context.Variants?.Enumerate() : null;
        var conflicting = related.Select(r => (r.Id, r.File, Flags: Classify(context, r.Id, r.File, variants ?? []))).Where(static r => r.Flags is not null).ToList();
        if (conflicting.TrueForAll(r => r.Id == definition.Id))
            return scan;
        var groups = conflicting.ConvertAll(r => Inspect(dataDirectory, r.Id, r.File, r.Flags.GetValueOrDefault()));

        // Peers can lift a conflict with an earlier definition, so each such group must be reported, even beyond MaxUnopenedGroups.
        var earlierIds = groups.Where(static g => g.IsEarlierDefinition && g.HasFlags(GroupStateFlags.Stored)).Select(static g => g.Id);
        if (!context.Options.AllowEmptyStart)
            scan = scan with { UnopenedGroups = [.. earlierIds.Union(unopenedIds)] };

        // IdWithoutSafety is the group's id in Available mode. That group is the conversion source only if no other mode has stored data.
        var sourceId = definition.IdWithoutSafety;
        var sourceIndex = groups.FindIndex(g => g.Id == sourceId && g.HasFlags(GroupStateFlags.Stored));
        bool IsStoredInOtherMode(DiscoveredGroup g) => g.Id != sourceId && g.HasFlags(GroupStateFlags.Stored) && definition.MatchesIgnoringSafety(g);
        if (definition.Safety is not Safety.MajorityProfile || sourceIndex < 0 || groups.Exists(IsStoredInOtherMode))
            return scan with { ConflictingGroups = groups };

        // Read where the conversion source's log ends, and who its members were.
        var (log, restored) = JournalConversion.Read(dataDirectory.GroupsDirectory.OpenDirectory($"{sourceId}"), sourceId, context.Random);
        groups[sourceIndex] = groups[sourceIndex] with { ConversionSourceEnd = log.Last };
        return scan with { ConflictingGroups = groups, ConversionSourceMembers = restored.HardState.KnownPeers };
    }

    /// <summary>Returns the flags that say how a stored group differs from the group being opened, or null if the two do not compete.</summary>
    private static GroupStateFlags? Classify(GroupContext context, GroupId id, GroupFile file, List<(UniqueId Family, GroupId IdWithoutSafety)> variants)
    {
        var metadata = context.Metadata;
        if (IsSameGroup(context.Definition.IdWithoutSafety, id, file) || file.DefinitionFingerprint == metadata.DefinitionFingerprint)
            return GroupStateFlags.None;
        if (context.Variants is { } own && file.KeyFingerprint == metadata.KeyFingerprint)
        {
            var family = file.DefinitionFingerprint is { } text ? UniqueId.From(text) : default;
            if (file.RegistrationFingerprint == $"{own.Identity}" || own.IsHostedFamily(family)
                || variants.Exists(variant => variant.Family == family || IsSameGroup(variant.IdWithoutSafety, id, file)))
                return GroupStateFlags.OtherOptions;
        }

        // Files from earlier releases have no definition fingerprint and were matched by group key alone. For a collection that proves a
        // conflict, because the key is derived from the name. Other groups can share a key without being related.
        var hasSameName = file.DefinitionFingerprint is null ? context.Options.Collection is not null : HasSameName(file, metadata);
        if (hasSameName)
            return GroupStateFlags.None;
        if (HasDifferentSecret(context, file))
            return GroupStateFlags.OtherSecret;
        return context.NodeContext.Policy.IsStrict && MayHaveOtherSignature(context, file, metadata) ? GroupStateFlags.OtherSignature : null;
    }

    /// <summary>Finds the stored groups with entries that may be this group under an earlier signature, or this collection under an earlier secret.</summary>
    private static List<GroupId> FindUnopenedGroups(
        NodeDataDirectory dataDirectory, GroupContext context, ILocalGroups localGroups, List<(GroupId Id, GroupFile File)> related,
        List<(GroupId Id, GroupFile File)> namesakes)
    {
        if (context.Options.AllowEmptyStart)
            return [];
        var candidates = namesakes;
        if (context.Variants is not null)
            candidates = related.FindAll(r => r.File is { Label: not nameof(NoOp), History: not { AwaitsFirstWrite: true } } && !IsSameGroup(context.Definition.IdWithoutSafety, r.Id, r.File));
        else if (namesakes.Count == MinTenantCount || namesakes.Exists(r => localGroups.WasOpen(r.Id)))
            return [];
        return [.. candidates.Take(MaxUnopenedGroups).Where(r => HasEntries(dataDirectory, r.Id, r.File)).Select(static r => r.Id)];
    }

    public static bool HasEntries(NodeDataDirectory dataDirectory, GroupId id, GroupFile file) =>
        DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file).HasEntries;

    /// <summary>
    /// Whether a directory may hold this group under another signature. The signature is not stored, so this compares the name, and then
    /// the key and the label. Unrelated groups may share a key, and only the names of hosted groups are unique.
    /// </summary>
    private static bool MayHaveOtherSignature(GroupContext context, GroupFile file, GroupFile metadata)
    {
        if (context.Variants is null || file.Name != metadata.Name || file.Label == nameof(NoOp))
            return false;
        return file.KeyFingerprint == metadata.KeyFingerprint
            ? file.Name is not null || file.Label == metadata.Label
            : context.HostedId is not null && file.Label == metadata.Label;
    }

    /// <summary>Compares the names. An application's group has a second fingerprint, which survives a change of its key or its options.</summary>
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

    /// <summary>Whether a directory holds the group with the given id, in any safety mode.</summary>
    private static bool IsSameGroup(GroupId idWithoutSafety, GroupId storedId, GroupFile file) =>
        Safety.TryParse(file.Safety) is { } safety && GroupIdentity.WithSafety(idWithoutSafety, safety) == storedId;

    private static DiscoveredGroup Inspect(NodeDataDirectory dataDirectory, GroupId id, GroupFile file, GroupStateFlags flags)
    {
        var probe = DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file);
        var safety = Safety.TryParse(file.Safety);
        if (probe.HasEntries)
            flags |= GroupStateFlags.Bootstrapped | GroupStateFlags.Stored;
        if (probe.HasTerm && safety == Safety.Available) // in this mode, a stored Raft term suffices even if the log is empty
            flags |= GroupStateFlags.Bootstrapped;
        if (file.ConvertedFrom is not null)
            flags |= GroupStateFlags.Converted;
        return new DiscoveredGroup(id, safety, flags) { Description = GroupDefinition.RemoveCollectionId(file.Label) };
    }
}
