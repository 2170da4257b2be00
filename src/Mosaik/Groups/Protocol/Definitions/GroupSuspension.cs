namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// The reason why a node does not participate in a group that it has opened. The group is offline on that node until the cause is resolved.
/// </summary>
/// <param name="Kind">The kind of cause.</param>
/// <param name="Cause">The cause as a clause, without paths.</param>
/// <param name="Fix">What an operator has to do, as a clause; null if the cause says it, or if there is nothing to do.</param>
internal sealed record GroupSuspension(SuspensionKind Kind, string Cause, string? Fix = null)
{
    /// <summary>The status of a member that has released its state to make room for a snapshot.</summary>
    public static GroupSuspension Unloaded { get; } = new(
        SuspensionKind.Rejoining, "this node has released its outdated data to make room for a snapshot, which it copies from another member")
    {
        LacksState = true,
    };

    /// <summary>Whether the state machine does not have the group's data, so that local queries must wait.</summary>
    public bool LacksState { get; init; }

    /// <summary>The cause and the fix as one clause.</summary>
    public string Reason => Fix is null ? Cause : $"{Cause}; {Fix}";
}

/// <summary>The kinds of cause for a <see cref="GroupSuspension"/>.</summary>
internal enum SuspensionKind
{
    /// <summary>The name exists with another definition. An operator has to correct the configuration.</summary>
    DefinitionConflict,

    /// <summary>The member has had a transient fault, and rejoins by itself.</summary>
    Rejoining,

    /// <summary>The member's history is fenced by another one. An operator has to choose between them.</summary>
    HistoryConflict,
}
