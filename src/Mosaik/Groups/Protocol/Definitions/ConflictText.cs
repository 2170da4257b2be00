using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Builds the message for a group that already exists with different settings: what differs, and how to fix it. The message contains no
/// file paths, because health checks expose it.
/// </summary>
internal static class ConflictText
{
    /// <summary>Follows the advice to set <c>AllowEmptyStart</c> where a new tenant looks like a changed secret.</summary>
    public const string TenantHint = " (set it if each tenant has its own Secret)";

    /// <summary>Follows the advice to set <c>AllowEmptyStart</c> where a new shard looks like a changed signature.</summary>
    public const string ShardHint = " (set it if each tenant or shard has its own group)";

    public const string MigrateOrStartEmpty = "declare a Migration to keep the data, or set AllowEmptyStart to start it empty";

    /// <summary>The advice for a name that has already started empty.</summary>
    public const string CopyOrAccept = "if that data is needed, open it again and copy it, because a Migration needs an empty target. Otherwise set AllowEmptyStart";

    private const string ReplicasSetting = "Mosaik:Replicas (NetworkOptions.Replicas)";

    /// <summary>
    /// Creates the status that explains why this node keeps the group suspended instead of joining it. If <paramref name="fix"/> is set,
    /// it replaces the default advice for changed settings.
    /// </summary>
    public static GroupSuspension CreateSuspension(GroupDefinition local, DiscoveredGroup existing, string? fix = null)
    {
        if (existing.Record is { Relation: NameRelation.DroppedName } dropped)
            return new(SuspensionKind.DefinitionConflict, $"it would start empty, although {dropped.Cause}", dropped.Fix);
        var location = existing.Peer is { } peer ? $"on {peer:N}" : "in the data directory";
        if (local.MatchesIgnoringSafety(existing) && local.Safety.VoterCount == 0) // only Available has no voters
        {
            return CreateConflict(
                $"with a quorum ({existing.Safety?.SettingValue}), but Replicas is not set on this node",
                $"set {ReplicasSetting} as on the other replicas");
        }

        // IdWithoutSafety is the id that the local definition would have with Available.
        if (existing.Id == local.IdWithoutSafety && local.Safety is Safety.MajorityProfile)
        {
            return CreateConflict(
                $"without a quorum (Available), but this node opens it with {local.Safety.SettingValue}",
                $"remove {ReplicasSetting}, or stop all replicas and then start all of them with that setting and their data directories");
        }

        if (existing.Record?.Relation == NameRelation.OtherOptions)
        {
            return CreateConflict(
                "with other options that are part of its id (RepeatableCalls, AgreesOnTime, StateSync, tickets, heartbeats)",
                fix ?? $"restore the earlier options, {MigrateOrStartEmpty}");
        }

        if (existing.Record?.Relation is NameRelation.OtherSignature or NameRelation.SharedKey)
        {
            return CreateConflict(
                "with another Signature, or other options that are part of its id", fix ?? $"restore the earlier definition, {MigrateOrStartEmpty}{ShardHint}");
        }

        var hint = HasOtherTypes(local, existing) ? " (if a type was renamed, give it a [WireName] with its earlier name)" : "";
        if (HasOtherTypes(local, existing) && UsesJson(local.Description) && !UsesJson(existing.Description))
            hint = " (if the data was written with the default format of AddMosaik, set Mosaik:Format to Postcard)";
        else if (HasOtherTypes(local, existing) && UsesJson(existing.Description) && !UsesJson(local.Description))
            hint = " (if the data was written with the default format of AddMosaikCluster, set Format to DatumFormat.Json())";
        var tenantHint = existing.Record?.Relation is NameRelation.OtherSecret or NameRelation.WithoutSecret ? TenantHint : "";
        fix ??= $"restore the earlier definition{hint}, use another name, {MigrateOrStartEmpty}{tenantHint}";
        return CreateConflict(DescribeDifference(local, existing), fix);

        GroupSuspension CreateConflict(string difference, string remedy) =>
            new(SuspensionKind.DefinitionConflict, $"it exists {location} {difference}", remedy);
    }

    /// <summary>Creates the status of a member whose conversion source has entries that the converted group may lack.</summary>
    public static GroupSuspension CreateUnmergedSuspension(GroupId source) => new(
        SuspensionKind.DefinitionConflict,
        "the other replicas have converted it without this node, which has writes from the time without Replicas that they may lack",
        $"save those writes with 'mosaik group export --data DIR {CommandAdvice.FormatArguments(source.ToString(null, null), "FILE")}' and import what you need, "
        + $"then delete the directory groups/{source} and restart this node. To leave the writes behind, set AllowEmptyStart");

    /// <summary>Describes the announced settings of a group. A null safety mode is Strict.</summary>
    public static string DescribeSettings(string description, Safety? safety) =>
        $"\"{WireNames.FormatForDisplay(description)}\" with the safety mode {safety?.SettingValue ?? "Strict"}";

    private static bool UsesJson(string description) =>
        description.EndsWith("format::json", StringComparison.Ordinal) || description.EndsWith("(json)", StringComparison.Ordinal);

    private static bool HasOtherTypes(GroupDefinition local, DiscoveredGroup existing) =>
        existing.Description.Length > 0 && existing.Description != local.Description;

    private static string DescribeDifference(GroupDefinition local, DiscoveredGroup existing)
    {
        if (HasOtherTypes(local, existing))
            return $"as \"{WireNames.FormatForDisplay(existing.Description)}\", but this node opens it as \"{WireNames.FormatForDisplay(local.Description)}\"";

        // The existing group's Safety is null for Strict, because peers do not announce the list of voters.
        if (local.MatchesIgnoringSafety(existing) || existing.Safety is null || local.Safety is Safety.StrictProfile)
            return $"with another safety mode or other voters ({existing.Safety?.SettingValue ?? "Strict"})";
        return existing.Description.Length > 0
            ? "with another key or other options that are part of its id (Secret, tickets, heartbeats, snapshots, RepeatableCalls, AgreesOnTime)"
            : $"with another kind, other types or other options than \"{WireNames.FormatForDisplay(local.Description)}\"";
    }
}
