using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>A command or query that a follower forwards to the leader, or the leader's response.</summary>
internal abstract record ForwardMessage
{
    private ForwardMessage()
    {
    }

    internal enum Kind : uint
    {
        Command = 0,

        CommandAck = 1,

        Query = 2,

        QueryResponse = 3,
    }

    /// <inheritdoc cref="MessageTail.Term"/>
    public Term? Term { get; private set; }

    /// <summary>Decodes a message, or returns null if it is malformed. Payloads are slices of the message.</summary>
    public static ForwardMessage? Read(ReadOnlyMemory<byte> message, bool supportsExtensions)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var variant)) // skips the Raft message kind
            return null;
        ForwardMessage? value = (Kind)variant switch
        {
            Kind.Command => ReadCommand(ref reader, message),
            Kind.CommandAck => ReadAck(ref reader),
            Kind.Query => new Query(reader.ReadSlice(message), reader.ReadUInt64()),
            Kind.QueryResponse => new QueryResponse(reader.ReadUInt64(), reader.ReadSlice(message), reader.ReadIndex()),
            _ => null,
        };
        if (value is null || !reader.IsValid() || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return null;
        value.Term = tail.Term;
        return value;
    }

    private static Command? ReadCommand(scoped ref PostcardReader reader, ReadOnlyMemory<byte> message)
    {
        if (!reader.TryReadCount(minimumElementSize: 1, out var count) || count == 0)
            return null;
        var commands = new List<ReadOnlyMemory<byte>>(PostcardReader.InitialCapacity(count, elementMemory: 16));
        for (var i = 0; i < count && reader.IsValid(); i++)
            commands.Add(reader.ReadSlice(message));
        return new Command(commands, reader.ReadBool() ? reader.ReadUInt64() : null);
    }

    private static CommandAck? ReadAck(scoped ref PostcardReader reader) =>
        reader.TryReadUInt64(out var id) && LogRange.TryRead(ref reader, out var range)
        && RaftWire.IsInRange(range.End) && !range.Start.IsZero && !range.IsEmpty
            ? new CommandAck(id, range)
            : null;

    /// <summary>
    /// Commands to append. They lack the byte that marks a log entry as a command. The leader acknowledges them only if RequestId is set.
    /// </summary>
    internal sealed record Command(List<ReadOnlyMemory<byte>> Commands, ulong? RequestId) : ForwardMessage;

    internal sealed record CommandAck(ulong RequestId, LogRange AssignedRange) : ForwardMessage;

    /// <summary>A query that the leader must answer (a strong query).</summary>
    internal sealed record Query(ReadOnlyMemory<byte> Bytes, ulong RequestId) : ForwardMessage;

    /// <summary>The result of a strong query, with the leader's commit index.</summary>
    internal sealed record QueryResponse(ulong RequestId, ReadOnlyMemory<byte> Result, LogIndex Position) : ForwardMessage
    {
        /// <summary>
        /// Converts between the id of a query and the id of the response that declines it. Request ids are random, so release 0.3 ignores
        /// that response, like the response to a query that has timed out.
        /// </summary>
        public static ulong ToggleDeclined(ulong requestId) => ~requestId;
    }
}
