using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>Describes a rollback of committed log entries that conflicted with the leader's log.</summary>
/// <param name="From">The committed position before the rollback.</param>
/// <param name="To">The committed position after the rollback.</param>
/// <param name="Leader">The leader whose log this node now follows.</param>
/// <param name="Lost">The commands that were rolled back, in log order. At most the last 10,000 are included.</param>
/// <param name="Missed">The number of earlier rollback notifications that this subscriber missed because it was too slow.</param>
/// <typeparam name="TCommand">The type of the commands.</typeparam>
public sealed record Divergence<TCommand>(
    LogCursor From, LogCursor To, PeerId Leader, IReadOnlyList<TCommand> Lost, long Missed = 0);
