using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The state machine that a group replicates. Every member applies the same commands in the same order to its own
/// instance.
/// </summary>
/// <remarks>
/// <para>
/// Applying a command must be deterministic. It may depend only on the state, the command and the context properties
/// that are equal on all nodes, and not on clocks, randomness, culture, hash table order or floating-point arithmetic.
/// That includes the jobs that it enqueues, which a later release must recreate when it replays the command. An exception stops the group on this node.
/// </para>
/// <para>
/// The group calls <c>Apply</c> and <c>Query</c> from its event loop, never concurrently, and does no other work while
/// they run.
/// </para>
/// </remarks>
/// <typeparam name="TCommand">
/// The type of the commands that change the state. To be serializable, it needs a type shape (<c>[GenerateShape]</c>) or a codec.
/// </typeparam>
/// <typeparam name="TQuery">The type of the queries.</typeparam>
/// <typeparam name="TResult">The type of the query results.</typeparam>
public interface IStateMachine<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Gets the identity of the state machine, which is part of the group id. A new signature creates a new group, which is empty
    /// without a <see cref="GroupOptions.Migration"/>. Prefer adding commands to changing their meaning. It is read once, on joining.
    /// </summary>
    UniqueId Signature { get; }

    /// <summary>
    /// Gets the method by which new and lagging members catch up. The default is snapshots for a state machine that
    /// implements <see cref="ISnapshotable{TState}"/>, and otherwise log replay. It is read once, on joining.
    /// </summary>
    IStateSync StateSync => this is ISnapshotable { TypedState: not null } ? new SnapshotSync(GetType()) : new LogReplaySync(GetType());

    /// <summary>
    /// Gets how willing this node is to become leader. It is read repeatedly and may change at run time.
    /// </summary>
    LeadershipPreference Preference => LeadershipPreference.Normal;

    /// <summary>
    /// Gets whether to reject members without the .NET protocol extensions, such as Rust nodes. The default is false.
    /// It is read once, on joining.
    /// </summary>
    bool RequiresExtendedPeers => false;

    /// <summary>
    /// Gets a custom codec for commands, or null (the default) for the built-in serialization. It is read once, on
    /// joining.
    /// </summary>
    IDatumCodec<TCommand>? CommandCodec => null;

    /// <summary>
    /// Gets a custom codec for queries, or null (the default) for the built-in serialization. It is read once, on
    /// joining.
    /// </summary>
    IDatumCodec<TQuery>? QueryCodec => null;

    /// <summary>
    /// Gets a custom codec for query results, or null (the default) for the built-in serialization. It is read once, on
    /// joining.
    /// </summary>
    IDatumCodec<TResult>? ResultCodec => null;

    /// <summary>Applies a committed command to the state.</summary>
    /// <param name="command">The command.</param>
    /// <param name="context">The command's position in the log.</param>
    void Apply(TCommand command, in ApplyContext context);

    /// <summary>
    /// Applies a batch of commands from one term, in order. Batch boundaries differ between nodes and must not affect
    /// the state.
    /// </summary>
    /// <param name="commands">The commands.</param>
    /// <param name="context">The log position of the first command.</param>
    void ApplyBatch(ReadOnlySpan<TCommand> commands, in ApplyContext context)
    {
        for (var i = 0; i < commands.Length; i++)
            Apply(commands[i], context.Advance(i));
    }

    /// <summary>Answers a query from the current state. It must not change the state.</summary>
    /// <param name="query">The query.</param>
    /// <returns>
    /// The result, which may be a part of the state or a lazy query over it. The caller receives a copy of a mutable result.
    /// </returns>
    TResult Query(TQuery query);

    /// <summary>
    /// Validates a command that another member wants to append, in addition to the check that it can be deserialized.
    /// Returning false closes the connection to that member. Only the leader calls this method, and it must be fast.
    /// </summary>
    /// <param name="command">The serialized command.</param>
    /// <returns>True if the command may be appended to the log.</returns>
    bool IsWellFormed(ReadOnlySpan<byte> command) => true;
}
