using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The Raft core's interface to the replicated state machine. Commands, queries and results are serialized. Only the group's event loop
/// calls it.
/// </summary>
internal interface IRaftMachine
{
    /// <summary>The contract of a built-in data type, or null for an application's state machine.</summary>
    IBuiltInMachine? BuiltIn => null;

    /// <summary>The estimated heap size of the state in bytes, or null if it is unknown and therefore exempt from the quota.</summary>
    long? StateBytes => null;

    bool CanReset => false;

    /// <summary>Whether there is a state that <see cref="CaptureState"/> can hash.</summary>
    bool CanHashState => false;

    /// <summary>This node's leadership preference. The core reads it whenever it arms the election timer or answers a vote request.</summary>
    LeadershipPreference Preference { get; }

    /// <summary>Whether the report of a log rollback (<see cref="RaftDivergence"/>) must list all removed commands, however many there are.</summary>
    bool NeedsAllRolledBackCommands => false;

    /// <summary>
    /// Applies committed commands of one term, in order. Command k, counted from 0, has the index <c>context.Committed.Index + 1 + k</c>. An
    /// exception terminates the group.
    /// </summary>
    /// <param name="commands">The encoded commands. The state machine may keep them.</param>
    /// <param name="context">The commands' position in the log.</param>
    void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context);

    /// <summary>
    /// Like <see cref="ApplyBatch"/>, but may stop once <see cref="IsStepOver"/> is true. Returns the number of applied commands, at least one.
    /// </summary>
    int ApplyUntilStepIsOver(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context)
    {
        ApplyBatch(commands, context);
        return commands.Length;
    }

    /// <summary>Whether the state machine has used up its time in this step. The first answer in each step must be false.</summary>
    bool IsStepOver() => false;

    /// <summary>Passes the state machine's replies to a local caller, right after the caller's last command is applied.</summary>
    /// <param name="call">The object that was submitted with the commands to identify the caller.</param>
    /// <param name="assignedRange">The log indexes of the caller's commands.</param>
    void DeliverReplies(object call, LogRange assignedRange)
    {
        // Most state machines produce no replies.
    }

    /// <summary>
    /// Returns the commands with the leader's timestamp filled in, or unchanged if the group uses no timestamps. The leader calls it before
    /// appending. Each command must keep its length.
    /// </summary>
    ReadOnlySpan<ReadOnlyMemory<byte>> AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => commands;

    /// <summary>
    /// Whether a command stores application data. False for housekeeping commands such as lease renewals and snapshot requests.
    /// </summary>
    bool IsWrite(ReadOnlySpan<byte> command) => true;

    /// <summary>Whether a command can occur while the application is idle. Such a command does not by itself trigger a backup upload.</summary>
    bool IsKeepAlive(ReadOnlySpan<byte> command) => false;

    /// <summary>Reports the position of a snapshot that has replaced the state, before any later command is applied.</summary>
    void OnSnapshotLoaded(LogCursor position)
    {
        // Only a group with a change feed needs the position.
    }

    /// <summary>Captures the current state for hashing. Returns null if the state cannot be compared.</summary>
    /// <param name="hasHadRustPeer">Whether the state may come from a Rust member, which serializes a collection's values again.</param>
    Verifying.StateHasher? CaptureState(bool hasHadRustPeer) => null;

    /// <summary>Resets the state machine to its initial state. Returns false if that is not supported.</summary>
    bool TryReset();

    /// <summary>Runs an encoded query against the current state. <paramref name="error"/> comes from the state machine or a codec.</summary>
    bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error);

    /// <summary>Reports that another member's query has no result, and returns whether that member should answer the query itself.</summary>
    /// <param name="error">The error, which the protocol cannot send to the caller, or null if the result is too large.</param>
    bool TryDeclineQuery(Exception? error) => false;

    /// <summary>Reports which leader will answer a local caller's query, unless the query is forwarded again.</summary>
    void OnQueryForwarded(object call, PeerId leader)
    {
        // Only a state machine whose query type can change between releases needs to know the leader.
    }

    /// <summary>Whether a command from another member may be appended. The check must be cheap and must not throw.</summary>
    bool IsWellFormed(ReadOnlySpan<byte> command);

    /// <summary>The minimum feature level (version of the state machine's behavior) that a command requires.</summary>
    int GetRequiredLevel(ReadOnlySpan<byte> command) => 1;
}
