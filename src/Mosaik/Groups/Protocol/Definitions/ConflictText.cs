using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Builds the message for a group that already exists with different settings: what differs, and how to fix it. The message contains no
/// file paths, because health checks expose it.
/// </summary>
internal static class ConflictText
{
    private const string Setting = "Mosaik:Replicas (NetworkOptions.Replicas)";

    /// <summary>Creates the suspension status that explains a conflict.</summary>
    /// <param name="own">The settings with which this node opens the group.</param>
    /// <param name="other">The existing group.</param>
    /// <param name="fix">The fix to suggest for changed settings, or null to suggest the default fix.</param>
    public static GroupSuspension Of(GroupDefinition own, GroupSighting other, string? fix = null)
    {
        var place = other.Peer is { } peer ? $"on {peer:N}" : "in the data directory";
        if (own.IsVariant(other) && own.Safety.VoterCount == 0)
            return Exists($"with a quorum ({other.Safety?.Text}), but Replicas is not set on this node", $"set {Setting} as on the other replicas");
        if (other.Id == own.BaseId && own.Safety is Safety.MajorityProfile)
        {
            return Exists(
                $"without a quorum (Available), but this node opens it with {own.Safety.Text}",
                $"remove {Setting}, or stop all replicas and then start all of them with that setting and their data directories");
        }

        var renaming = HasOtherTypes(own, other) ? " (if a type was renamed, give it a [WireName] with its earlier name)" : "";
        if (HasOtherTypes(own, other) && UsesJson(own.Description) && !UsesJson(other.Description))
            renaming = " (if the data was written with the default format of AddMosaik, set Mosaik:Format to Postcard)";
        return Exists(Difference(own, other), fix ?? $"restore the earlier definition{renaming}, use another name, or set AllowEmptyStart to start it empty");

        GroupSuspension Exists(string difference, string remedy) => new(SuspensionKind.DefinitionConflict, $"it exists {place} {difference}", remedy);
    }

    private static bool UsesJson(string description) =>
        description.EndsWith("format::json", StringComparison.Ordinal) || description.EndsWith("(json)", StringComparison.Ordinal);

    private static bool HasOtherTypes(GroupDefinition own, GroupSighting other) => other.Description.Length > 0 && other.Description != own.Description;

    private static string Difference(GroupDefinition own, GroupSighting other)
    {
        if (HasOtherTypes(own, other))
            return $"as \"{WireNames.ForDisplay(other.Description)}\", but this node opens it as \"{WireNames.ForDisplay(own.Description)}\"";
        if (own.IsVariant(other) || other.Safety is null || own.Safety is Safety.StrictProfile)
            return $"with another safety mode or other voters ({other.Safety?.Text ?? "Strict"})";
        return other.Description.Length > 0
            ? "with another key or other options that are part of its id (Secret, tickets, heartbeats, snapshots)"
            : $"with another kind, other types or other options than \"{WireNames.ForDisplay(own.Description)}\"";
    }
}
