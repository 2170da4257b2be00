using Mosaik.Postcard;

namespace Mosaik.Groups;

/// <summary>
/// Lets a state machine change or skip rolled-back commands before they are re-executed. See
/// <see cref="GroupOptions.ReexecuteLostCommands"/>.
/// </summary>
/// <typeparam name="TCommand">The type of the state machine's commands.</typeparam>
public interface IReconsidering<TCommand>
{
    /// <summary>
    /// Decides whether to re-execute a rolled-back command. The current state already reflects the commands that were re-executed before
    /// this command. Like a query, this method must not change the state and need not be deterministic. It may be called on every member
    /// that rolled the command back; the first member that does not skip the command determines the result.
    /// </summary>
    /// <param name="lost">The command that was rolled back.</param>
    /// <returns>The command to execute, which may be the same one, or no value to skip it.</returns>
    Optional<TCommand> Reconsider(TCommand lost);
}
