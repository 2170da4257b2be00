using Mosaik.Postcard;

namespace Mosaik.Groups;

/// <summary>A state machine that has a say in which commands are executed again (<see cref="GroupOptions.ReexecuteLostCommands"/>).</summary>
/// <typeparam name="TCommand">The machine's commands.</typeparam>
public interface IReconsidering<TCommand>
{
    /// <summary>
    /// Decides about a command that was taken back, by the state as it is now, which has the lost commands before it. Called like a query:
    /// it must not change the state, and need not be deterministic. Every member that had the command may be asked; the first one counts that
    /// does not leave it out.
    /// </summary>
    /// <param name="lost">The command.</param>
    /// <returns>What to execute in its place, which may be the same; none = it is left out.</returns>
    Optional<TCommand> Reconsider(TCommand lost);
}
