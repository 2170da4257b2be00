using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>Thrown when commands were not executed or their outcome is unknown. Contains the commands.</summary>
/// <typeparam name="TCommand">The type of the commands.</typeparam>
public sealed class GroupOfflineException<TCommand> : GroupOfflineException
{
    internal GroupOfflineException(
        GroupId group, IReadOnlyList<TCommand> commands, OfflineOutcome outcome, OfflineReason reason, LogRange? assigned, string? detail = null)
        : base(group, outcome, reason, assigned, detail) => Commands = commands;

    /// <summary>Gets the commands of the failed call.</summary>
    public IReadOnlyList<TCommand> Commands { get; }
}
