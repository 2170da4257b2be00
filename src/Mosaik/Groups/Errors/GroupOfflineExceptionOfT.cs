using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>Commands were not executed, as far as this node knows.</summary>
/// <typeparam name="TCommand">The command.</typeparam>
public sealed class GroupOfflineException<TCommand> : GroupOfflineException
{
    internal GroupOfflineException(
        GroupId group, IReadOnlyList<TCommand> commands, OfflineOutcome outcome, OfflineReason reason, LogRange? assigned, string? missingVoters = null)
        : base(group, outcome, reason, assigned, missingVoters) => Commands = commands;

    /// <summary>The commands of the call.</summary>
    public IReadOnlyList<TCommand> Commands { get; }
}
