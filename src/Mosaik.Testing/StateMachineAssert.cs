using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Testing;

/// <summary>
/// Fails a unit test if the replicas of a state machine would differ (docs/guides/groups.md#testing-a-state-machine). It needs no node.
/// </summary>
public static class StateMachineAssert
{
    /// <summary>
    /// Applies commands to several instances of a state machine, and compares their typed states, jobs and query results after each command. The
    /// instances differ in their culture, in their batches, and in whether they start from a snapshot that was read while commands arrived.
    /// </summary>
    /// <typeparam name="TCommand">The type of the commands.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <param name="machineFactory">Creates a state machine in its initial state.</param>
    /// <param name="commands">The commands, of which there must be at least one.</param>
    /// <param name="queries">
    /// The queries that reveal the state. They can be omitted if the state is typed (<see cref="ISnapshotable{TState}"/>), if the query type
    /// is <see cref="Unit"/>, or if the state machine replies to commands.
    /// </param>
    /// <param name="format">The group's format, or null for postcard.</param>
    /// <exception cref="InvalidOperationException">Two instances differ. The message names the first command after which they do.</exception>
    /// <exception cref="ArgumentException">There is no command, or nothing that could be compared.</exception>
    public static void Replicates<TCommand, TQuery, TResult>(
        Func<IStateMachine<TCommand, TQuery, TResult>> machineFactory,
        IEnumerable<TCommand> commands,
        IEnumerable<TQuery>? queries = null,
        DatumFormat? format = null) =>
        new ReplicaCheck<TCommand, TQuery, TResult, Unit>(machineFactory, commands, queries, format).Run();

    /// <summary>Checks a state machine that replies to commands, and compares its replies too.</summary>
    /// <typeparam name="TCommand">The type of the commands.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <typeparam name="TReply">The type of the replies to commands.</typeparam>
    /// <inheritdoc cref="Replicates{TCommand, TQuery, TResult}"/>
    public static void Replicates<TCommand, TQuery, TResult, TReply>(
        Func<IStateMachine<TCommand, TQuery, TResult, TReply>> machineFactory,
        IEnumerable<TCommand> commands,
        IEnumerable<TQuery>? queries = null,
        DatumFormat? format = null) =>
        new ReplicaCheck<TCommand, TQuery, TResult, TReply>(machineFactory, commands, queries, format).Run();
}
