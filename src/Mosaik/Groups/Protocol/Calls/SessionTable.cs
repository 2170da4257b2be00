using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Waiting;
using PolyType;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// Deduplicates retried commands inside a state machine, using Raft's client sessions. Each session numbers its commands, and the table
/// stores only the last number and reply of each session.
/// </summary>
/// <remarks>
/// A session has one command (or batch) in flight, and submits it with <see cref="RetryPolicy.Idempotent"/>. When the call returns, the
/// session reads <see cref="FindReply"/> from the local replica, which works even if the replica caught up from a snapshot. A session may
/// abandon a command and send the next. The abandoned command is then either applied before the next command or never applied.
/// </remarks>
/// <param name="capacity">
/// The maximum number of sessions. The least recently used session is evicted first. All members must use the same capacity.
/// </param>
internal sealed class SessionTable(int capacity = 4096)
{
    public const int MaxReplyBytes = 64 * 1024;

    private const int SessionsPerChunk = 32;

    private readonly Dictionary<ulong, SessionEntry> _sessions = [];

    // _position counts the recorded commands of all sessions, and serves as a logical clock. _lastEvictedPosition is the position of the
    // newest command that the table has forgotten through an eviction.
    private ulong _position, _lastEvictedPosition;

    /// <summary>
    /// Creates the id of a new command. The local replica should be up to date, or else <see cref="IsNew"/> may reject the command as too old.
    /// </summary>
    /// <param name="session">A random id, which must be different after each restart.</param>
    /// <param name="number">A sequence number that is greater than the session's previous number.</param>
    public CommandNumber CreateCommandNumber(ulong session, ulong number) => new(session, number, _position);

    /// <summary>
    /// Whether the command has provably not been applied yet. If the result is false, the state machine must ignore the command.
    /// </summary>
    /// <remarks>
    /// An unknown session is either new or was evicted. Its command is certainly new only if it was created after all forgotten commands.
    /// </remarks>
    public bool IsNew(CommandNumber command) =>
        _sessions.TryGetValue(command.Session, out var lastCommand) ? command.Number > lastCommand.Number : command.After >= _lastEvictedPosition;

    /// <summary>Records a new command that the state machine has applied. The reply must not be modified afterwards.</summary>
    public void Record(CommandNumber command, byte[] reply)
    {
        Invariant.Always(reply.Length <= MaxReplyBytes, "the reply of a session fits into a snapshot chunk");
        _sessions[command.Session] = new SessionEntry(command.Session, command.Number, ++_position, reply);
        if (_sessions.Count > capacity && _sessions.Values.MinBy(static entry => entry.Position) is { } oldest)
        {
            _sessions.Remove(oldest.Session);
            _lastEvictedPosition = oldest.Position;
        }
    }

    /// <summary>
    /// Returns the reply if <paramref name="command"/> is its session's last applied command, and null otherwise. If the call has already
    /// returned, null means that its outcome is unknown.
    /// </summary>
    public byte[]? FindReply(CommandNumber command) =>
        _sessions.TryGetValue(command.Session, out var lastCommand) && lastCommand.Number == command.Number ? lastCommand.Reply : null;

    /// <summary>Takes a snapshot, which later commands do not change.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var (position, evictedPosition) = (_position, _lastEvictedPosition);
        SessionEntry[][] chunks = [.. _sessions.Values.OrderBy(static entry => entry.Position).Chunk(SessionsPerChunk).DefaultIfEmpty([])];
        return chunks.Select((chunk, i) =>
            (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(new SavedSessions(position, evictedPosition, chunk, IsLast: i == chunks.Length - 1)));
    }

    /// <summary>Replaces the table with the first chunks of a snapshot, and returns how many chunks it has read.</summary>
    /// <exception cref="InvalidDataException">The snapshot is incomplete.</exception>
    public int Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
    {
        _sessions.Clear();
        for (var i = 0; i < chunks.Count; i++)
        {
            if (LoadChunk(chunks[i]))
                return i + 1;
        }

        throw CreateTruncationError();
    }

    public static InvalidDataException CreateTruncationError() => new("The snapshot ends within its table of client sessions.");

    /// <summary>Adds the sessions in the next chunk of a snapshot, and returns whether that was the table's last chunk.</summary>
    public bool LoadChunk(ReadOnlyMemory<byte> chunk)
    {
        var saved = PostcardSerializer.Default.Decode<SavedSessions>(chunk.Span, PostcardForm.Canonical);
        _position = saved.Position;
        _lastEvictedPosition = saved.Evicted;
        foreach (var entry in saved.Entries)
            _sessions[entry.Session] = entry;
        return saved.IsLast;
    }
}

/// <summary>Identifies a command and all its retries.</summary>
/// <param name="Session">The id of the submitting session.</param>
/// <param name="Number">The command's number in the session.</param>
/// <param name="After">The position (number of recorded commands) of the sender's table when this command was created.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandNumber(ulong Session, ulong Number, ulong After);

internal sealed record SessionEntry(ulong Session, ulong Number, ulong Position, byte[] Reply);

[GenerateShape]
internal sealed partial record SavedSessions(ulong Position, ulong Evicted, SessionEntry[] Entries, bool IsLast);
