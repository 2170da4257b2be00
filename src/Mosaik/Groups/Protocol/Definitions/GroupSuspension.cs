namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// The reason why a node does not participate in a group that it has opened. The group is offline on that node until the cause is resolved.
/// </summary>
/// <param name="Kind">The kind of cause.</param>
/// <param name="Cause">A sentence fragment that describes the cause. It contains no file paths.</param>
/// <param name="Fix">
/// A sentence fragment that tells the operator what to do. Null if no action is needed, or if <paramref name="Cause"/> already includes the
/// fix.
/// </param>
internal sealed record GroupSuspension(SuspensionKind Kind, string Cause, string? Fix = null)
{
    /// <summary>The status of a member that has discarded its state to free memory for an incoming snapshot.</summary>
    public static GroupSuspension Unloaded { get; } = new(
        SuspensionKind.Rejoining, "this node has released its outdated data to free memory for a snapshot, which it copies from another member")
    {
        LacksState = true,
    };

    public static GroupSuspension FullDisk { get; } = new(SuspensionKind.Rejoining, "its disk is full, and it rejoins when space has been freed")
    {
        IsDiskFault = true,
    };

    /// <summary>The status of a member that loads a restore point. It reconnects automatically afterwards.</summary>
    public static GroupSuspension Restoring { get; } = new(SuspensionKind.Rejoining, "this node is restoring it from the backup") { LacksState = true, IsPlanned = true };

    /// <summary>The status of a member that waits at the barrier of a restore. The member stays connected.</summary>
    public static GroupSuspension Held { get; } = new(SuspensionKind.Rejoining, "'mosaik backup restore' holds it until all groups are restored")
    {
        LacksState = true,
        IsPlanned = true,
    };

    /// <summary>The status of a restored member until the restore is committed. The member stays connected.</summary>
    public static GroupSuspension Uncommitted { get; } = new(
        SuspensionKind.Rejoining, "it is restored, and waits until Mosaik:Backup has the restored data; log event 9200 reports a failing upload")
    {
        LacksState = true,
        IsPlanned = true,
    };

    /// <summary>The status of a member whose cluster has lost its backup to a restored or recovered cluster. The member stays connected.</summary>
    public static GroupSuspension Replaced { get; } = new(
        SuspensionKind.HistoryConflict, "a restored or recovered cluster has replaced this cluster", "stop this cluster, or see log event 9242")
    {
        LacksState = true,
    };

    /// <summary>Whether the member's disk is full or does not respond.</summary>
    public bool IsDiskFault { get; init; }

    /// <summary>Whether the suspension is a normal step of a restore.</summary>
    public bool IsPlanned { get; init; }

    /// <summary>Whether the state machine does not have the group's data, so that local queries must wait.</summary>
    public bool LacksState { get; init; }

    public string Reason => Fix is null ? Cause : $"{Cause}; {Fix}";
}

internal enum SuspensionKind
{
    /// <summary>A group with the same name but different settings exists. An operator has to correct the configuration.</summary>
    DefinitionConflict,

    /// <summary>The member has had a transient fault, and will rejoin automatically.</summary>
    Rejoining,

    /// <summary>
    /// The member's log conflicts with an independent log of the same group (split brain). An operator has to choose which log to keep.
    /// </summary>
    HistoryConflict,
}
