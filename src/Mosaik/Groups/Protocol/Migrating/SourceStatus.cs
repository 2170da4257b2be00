using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Protocol.Migrating;

/// <summary>
/// What a node knows about the old group (the source) of a migration, and the rules that follow from it (docs/protocol/migrations.md#groups).
/// The new group (the target) is bootstrapped only from a sealed source, and no migration seals the source again. The seal is therefore the
/// record that the target has all of the source's commands.
/// </summary>
/// <param name="IsOnline">Whether the local replica has caught up with a leader.</param>
/// <param name="HasSeal">Whether the last roster entry in the local log is sealed. After a restart, it is not yet known to be committed.</param>
/// <param name="IsSealCommitted">Whether that entry is also known to be committed.</param>
/// <param name="HasWrites">Whether the source has ever had a command.</param>
/// <param name="Committed">The last applied entry.</param>
internal sealed record SourceStatus(bool IsOnline, bool HasSeal, bool IsSealCommitted, bool HasWrites, LogCursor Committed)
{
    /// <summary>The status of a target that waits to learn whether its source is sealed.</summary>
    public static GroupSuspension AwaitsSource { get; } = new(
        SuspensionKind.Rejoining, "the source of its migration is not sealed on this node, which waits for that group's leader")
    {
        LacksState = true,
    };

    /// <summary>The status of a target whose source is writable.</summary>
    public static GroupSuspension LateWrites { get; } = new(
        SuspensionKind.DefinitionConflict,
        "it may lack commands of the source of its migration, because a rollback has unsealed the source, or the group was first started without the migration",
        "to convert the source again, give the new state machine another Signature and set AllowEmptyStart, or set IgnoreLateWrites to keep the group as it is")
    {
        LacksState = true,
    };

    /// <summary>Whether the local member of the target was still empty when this status was read, so that the seal may be missing from it.</summary>
    public bool PredatesTarget { get; init; }

    /// <summary>Whether the local state has every acknowledged command, and no further command can commit.</summary>
    public bool IsFinal => IsOnline && IsSealCommitted;

    /// <summary>Returns why a member of the target that has entries must not serve them, or null if it may.</summary>
    public GroupSuspension? FindSuspension()
    {
        // A local seal suffices, because the source has no quorum during a rollback from a later release that has dropped the migration. A
        // quorum of the source's voters has stored any unsealing, so the members with a stale seal are too few to serve the target.
        if (HasSeal || !HasWrites || PredatesTarget)
            return null;
        return IsOnline ? LateWrites : AwaitsSource;
    }
}
