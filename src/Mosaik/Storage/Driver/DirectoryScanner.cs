using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bootstrap;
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

    /// <summary>Scans the data directory, skipping the groups that are currently open on this node. The call blocks.</summary>
    /// <remarks>
    /// Scans share directory listings. <paramref name="earlierListings"/> is the number of listings made before this scan was requested
    /// (<see cref="GroupFileIndex.ListingCount"/>). Only a later listing is recent enough to be reused.
    /// </remarks>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static DirectoryScan Run(NodeDataDirectory dataDirectory, GroupContext context, ILocalGroups localGroups, long earlierListings)
    {
        var definition = context.Definition;
        var related = FindRelated(dataDirectory, context, localGroups, earlierListings);
        var unopened = FindUnopenedGroups(dataDirectory, context, related);
        var relatedIds = related.Where(r => r.Id != definition.Id && r.Record?.Relation is not (NameRelation.DroppedName or NameRelation.ReplacedName)).Select(static r => r.Id).ToList();
        var scan = new DirectoryScan(ConflictingGroups: [], ConversionSourceMembers: [], relatedIds)
        {
            UnopenedGroups = unopened,
            Containers = context.Options.DataOwner?.EmptyStartGuard is not { } guard ? [] :
            [
                .. dataDirectory.GroupFiles.Find(file => guard.IsContainer(file.Label), earlierListings)
                    .Where(r => !localGroups.WasOpen(r.Id) && r.File.History is { AwaitsFirstWrite: false })
                    .Select(static r => r.File.DefinitionFingerprint).OfType<string>().Select(static family => UniqueId.From(family)),
            ],
        };

        // The resolver needs all groups of the name, also to adopt a voter count or to convert a group.
        var conflicting = related.FindAll(r => r.Record is { } record && (record.Relation is NameRelation.Same or NameRelation.SameName || IsConflict(context, record.Relation)));
        if (conflicting.TrueForAll(r => r.Id == definition.Id))
            return scan;
        var groups = conflicting.ConvertAll(r => Inspect(dataDirectory, r.Id, r.File, r.Record));

        // IdWithoutSafety is the group's id in Available mode. That group is the conversion source only if no other mode has stored data.
        var sourceId = definition.IdWithoutSafety;
        var sourceIndex = groups.FindIndex(g => g.Id == sourceId && g.HasFlags(GroupStateFlags.Stored));
        bool IsStoredInOtherMode(DiscoveredGroup g) => g.Id != sourceId && g.HasFlags(GroupStateFlags.Stored) && definition.MatchesIgnoringSafety(g);
        if (definition.Safety is not Safety.MajorityProfile || sourceIndex < 0 || groups.Exists(IsStoredInOtherMode))
            return scan with { ConflictingGroups = groups };

        // Read where the conversion source's log ends, and who its members were.
        var (log, restored) = JournalConversion.Read(dataDirectory.GroupsDirectory.OpenDirectory($"{sourceId}"), sourceId, context.Random);
        groups[sourceIndex] = groups[sourceIndex] with
        {
            ConversionSourceEnd = log.Last,
            ConversionOrigin = restored.HardState.Lineage is { } lineage ? ConversionRule.ToOrigin(lineage.AsSpan()) : 0,
            ConversionTermEnds = ConversionRule.FindTermEnds(log),
        };
        return scan with { ConflictingGroups = groups, ConversionSourceMembers = restored.HardState.KnownPeers };
    }

    public static bool HasEntries(NodeDataDirectory dataDirectory, GroupId id, GroupFile file) =>
        DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file).HasEntries;

    private static bool IsConflict(GroupContext context, NameRelation relation) => context.Definition.Judge(relation) == NameAnswer.Conflict;

    /// <summary>Finds the stored groups that are not open and may be related. The record is null for a group that only shares the key, and has no data.</summary>
    private static List<(GroupId Id, GroupFile File, NameRecord? Record)> FindRelated(
        NodeDataDirectory dataDirectory, GroupContext context, ILocalGroups localGroups, long earlierListings)
    {
        var metadata = context.Metadata; // the metadata file that the group being opened would write
        var files = dataDirectory.GroupFiles.Find(
            file => LacksSecret(context, file) || file.KeyFingerprint == metadata.KeyFingerprint || HasSameName(file, metadata)
                || MayHaveOtherSignature(context, file, metadata),
            earlierListings);
        if (context.Options.Collection is not null && !context.Definition.AllowsEmptyStart)
            files.AddRange(dataDirectory.GroupFiles.Find(file => HasOtherSecret(context, file, metadata), earlierListings));
        files.RemoveAll(r => localGroups.IsOpen(r.Id));
        if (context.Migrator is { } migrator) // the source's own scan handles its directories from other safety modes
            files.RemoveAll(r => IsSameGroup(migrator.SourceIdWithoutSafety, r.Id, r.File));
        var variants = files.Exists(r => r.Id != context.Definition.Id) ? context.Variants?.Enumerate() : null;
        var related = files.Select(r => (r.Id, r.File, Classify(context, r.Id, r.File, variants ?? []) is { } relation ? new NameRecord(relation, DataPlace.Disk) { Group = r.Id } : null));
        return [.. related.Concat(FindDroppedNames(dataDirectory, context, earlierListings)).DistinctBy(static r => r.Id)];
    }

    /// <summary>Finds the written groups whose names were dropped by the release that added the group's name.</summary>
    private static IEnumerable<(GroupId Id, GroupFile File, NameRecord? Record)> FindDroppedNames(NodeDataDirectory dataDirectory, GroupContext context, long earlierListings)
    {
        if (context is not { Migrator: null, Name: { } name, Options: { Role: not GroupRole.Learner, DataOwner: null or { IsMigrationTarget: false } } }
            || context.Label == nameof(NoOp) || context.NodeContext.RegisteredNames is not { } names || !(names.IsAdded(name) || names.HasReplacements))
            return [];
        return
            from r in dataDirectory.GroupFiles.Find(file => file.Name is { } stored && (IsDropped(stored) || names.WasReplaced(new(name, stored))), earlierListings)
            where MayBeWritten(r.File)
            select (r.Id, r.File, (NameRecord?)(Describe(r.File.Name ?? "") with { Group = r.Id }));

        bool IsDropped(string stored) => names.IsAdded(name) && names.IsDropped(stored);

        NameRecord Describe(string stored) => !IsDropped(stored)
            ? new(NameRelation.ReplacedName, DataPlace.Disk, Fix: ConflictText.CopyOrAccept)
            : new(
                NameRelation.DroppedName, DataPlace.Disk, $"this release has added its name, and no longer registers \"{stored}\", which has data in the data directory",
                $"restore the earlier name, {ConflictText.MigrateOrStartEmpty}")
            { Replacement = new(name, stored) };
    }

    /// <summary>Returns how a stored group is related to the group being opened, or null if it is unrelated.</summary>
    private static NameRelation? Classify(GroupContext context, GroupId id, GroupFile file, List<(UniqueId Family, GroupId IdWithoutSafety)> variants)
    {
        var metadata = context.Metadata;
        if (IsSameGroup(context.Definition.IdWithoutSafety, id, file))
            return NameRelation.Same;
        if (file.DefinitionFingerprint == metadata.DefinitionFingerprint)
            return NameRelation.SameName;
        if (context.Variants is { } own && file.KeyFingerprint == metadata.KeyFingerprint)
        {
            var family = file.DefinitionFingerprint is { } text ? UniqueId.From(text) : default;
            if (file.RegistrationFingerprint == $"{own.Identity}" || family == own.HostedFamily
                || variants.Exists(variant => variant.Family == family || IsSameGroup(variant.IdWithoutSafety, id, file)))
                return NameRelation.OtherOptions;
        }

        // A file without a definition fingerprint is matched by group key alone. For a collection that proves a
        // conflict, because the key is derived from the name. Other groups can share a key without being related.
        if (file.DefinitionFingerprint is null ? context.Options.Collection is not null && file.KeyFingerprint == metadata.KeyFingerprint : HasSameName(file, metadata))
            return NameRelation.SameName;
        if (LacksSecret(context, file))
            return NameRelation.WithoutSecret;
        if (context.Options.Collection is not null && HasOtherSecret(context, file, metadata))
            return NameRelation.OtherSecret;
        if (MayHaveOtherSignature(context, file, metadata))
            return NameRelation.OtherSignature;
        return context.Variants is not null && MayBeWritten(file) ? NameRelation.SharedKey : null;
    }

    /// <summary>Returns the written groups that the group being opened may leave behind. Peers can lift a conflict, so each conflict is included.</summary>
    private static List<NameRecord> FindUnopenedGroups(NodeDataDirectory dataDirectory, GroupContext context, List<(GroupId Id, GroupFile File, NameRecord? Record)> related)
    {
        List<NameRecord> unopened = [];
        foreach (var (id, file, record) in related)
        {
            if (record is null || (record.Relation == NameRelation.SameName && context.Variants is null) || !MayBeWritten(file))
                continue;
            var answer = context.Definition.Judge(record.Relation);
            if ((answer == NameAnswer.Conflict || (answer == NameAnswer.LeftBehind && unopened.Count < MaxUnopenedGroups)) && HasEntries(dataDirectory, id, file))
                unopened.Add(record);
        }

        return unopened;
    }

    private static bool MayBeWritten(GroupFile file) => file is { Label: not nameof(NoOp), History: not { AwaitsFirstWrite: true } };

    /// <summary>
    /// Whether a directory may hold this group under another signature. The signature is not stored, so this compares the name, and then
    /// the key and the label. Unrelated groups may share a key, and only the names of hosted groups are unique.
    /// </summary>
    private static bool MayHaveOtherSignature(GroupContext context, GroupFile file, GroupFile metadata)
    {
        if (context.Variants is null || file.Name != metadata.Name || file.Label == nameof(NoOp))
            return false;
        return file.KeyFingerprint == metadata.KeyFingerprint
            ? file.Name is not null || context.HasLabel(file.Label)
            : context.HostedId is not null && context.HasLabel(file.Label);
    }

    /// <summary>Compares the names. An application's group has a second fingerprint, which survives a change of its key or its options.</summary>
    private static bool HasSameName(GroupFile file, GroupFile metadata) =>
        file.DefinitionFingerprint == metadata.DefinitionFingerprint
        || (metadata.RegistrationFingerprint is not null && file.RegistrationFingerprint == metadata.RegistrationFingerprint);

    /// <summary>Whether a directory holds this collection from before it had a secret, which changes the fingerprints.</summary>
    private static bool LacksSecret(GroupContext context, GroupFile file) =>
        context.Definition.FamilyWithoutSecret is { } family && file.DefinitionFingerprint == $"{family}";

    private static bool HasOtherSecret(GroupContext context, GroupFile file, GroupFile metadata) =>
        file.Name == metadata.Name && file.KeyFingerprint != metadata.KeyFingerprint && context.HasLabel(file.Label);

    /// <summary>Whether a directory holds the group with the given id, in any safety mode.</summary>
    private static bool IsSameGroup(GroupId idWithoutSafety, GroupId storedId, GroupFile file) =>
        Safety.TryParse(file.Safety) is { } safety && GroupIdentity.WithSafety(idWithoutSafety, safety) == storedId;

    private static DiscoveredGroup Inspect(NodeDataDirectory dataDirectory, GroupId id, GroupFile file, NameRecord? record)
    {
        var probe = DirectoryProbe.Run(dataDirectory.GroupsDirectory.OpenDirectory($"{id}"), file);
        var safety = Safety.TryParse(file.Safety);
        var flags = probe.HasEntries ? GroupStateFlags.Bootstrapped | GroupStateFlags.Stored : GroupStateFlags.None;
        if (probe.HasTerm && safety == Safety.Available) // in this mode, a stored Raft term suffices even if the log is empty
            flags |= GroupStateFlags.Bootstrapped;
        if (file.ConvertedFrom is not null)
            flags |= GroupStateFlags.Converted;
        return new DiscoveredGroup(id, safety, flags) { Description = GroupDefinition.RemoveCollectionId(file.Label), Record = record };
    }
}
