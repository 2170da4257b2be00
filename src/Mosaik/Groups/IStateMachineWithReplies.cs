namespace Mosaik.Groups;

/// <summary>
/// A state machine that returns a reply for each command. The caller that executes a command receives the reply to that
/// command.
/// </summary>
/// <remarks>
/// Every member computes the replies, but only the calling node uses them, and they are never sent over the network.
/// Replies therefore need not be serializable and do not affect the group id: other members may run the same state
/// machine without replies.
/// </remarks>
/// <typeparam name="TCommand">
/// The type of the commands that change the state. It needs a type shape or a codec.
/// </typeparam>
/// <typeparam name="TQuery">The type of the queries.</typeparam>
/// <typeparam name="TResult">The type of the query results.</typeparam>
/// <typeparam name="TReply">The type of the replies to commands. It need not be serializable.</typeparam>
public interface IStateMachine<TCommand, TQuery, TResult, TReply> : IStateMachine<TCommand, TQuery, TResult>
{
    /// <summary>Applies a committed command to the state and returns a reply.</summary>
    /// <param name="command">The command.</param>
    /// <param name="context">The command's position in the log.</param>
    /// <returns>
    /// The reply. The caller receives this same object while the group keeps applying commands, so copy anything that
    /// later commands modify.
    /// </returns>
    new TReply Apply(TCommand command, in ApplyContext context);

    /// <summary>
    /// Applies a batch of commands from one term, in order. Batch boundaries differ between nodes and must not affect
    /// the state.
    /// </summary>
    /// <param name="commands">The commands.</param>
    /// <param name="replies">Receives the reply to each command.</param>
    /// <param name="context">The log position of the first command.</param>
    void ApplyBatch(ReadOnlySpan<TCommand> commands, Span<TReply> replies, in ApplyContext context)
    {
        for (var i = 0; i < commands.Length; i++)
            replies[i] = Apply(commands[i], context.Advance(i));
    }

    /// <inheritdoc/>
    void IStateMachine<TCommand, TQuery, TResult>.Apply(TCommand command, in ApplyContext context) => Apply(command, context);
}
