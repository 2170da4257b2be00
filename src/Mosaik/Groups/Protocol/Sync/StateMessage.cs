using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// The messages with which a lagging Raft member fetches a snapshot (docs/protocol/groups.md#snapshots). The member first asks whether the
/// leader's log contains the member's last committed entry (CompareRequest). If so, it can fetch just the later entries. If not, it sends a
/// Request, receives an Offer, and fetches the Chunks. A cursor is an entry's term and index. <c>Lineage</c> identifies the bootstrap that
/// started the sender's log. It is sent in the <see cref="MessageTail"/>, the optional fields at the end of a message.
/// </summary>
internal abstract record StateMessage
{
    // An upper bound for everything in a message except the chunk, the voter configuration and the term history (where each term ends).
    private const int MaxFixedFieldBytes = 128 + MessageTail.MaxLength;

    private StateMessage()
    {
    }

    // The values 0 to 3 belong to ReplayMessage, which transfers log entries and is also sent as RaftMessageKind.StateSync.
    private enum Kind : uint
    {
        CompareRequest = 4,
        CompareResponse = 5,
        Request = 6,
        Offer = 7,
        ChunkRequest = 8,
        Chunk = 9,
        Unavailable = 10,
        ChunkPart = 11,
    }

    /// <summary>
    /// Whether a StateSync message is a <see cref="StateMessage"/> rather than a <see cref="ReplayMessage"/>. Byte 0 must be the
    /// <see cref="RaftMessageKind"/>, so that byte 1 is the <see cref="Kind"/>.
    /// </summary>
    public static bool IsSnapshotMessage(ReadOnlySpan<byte> message) =>
        message.Length > 1 && message[1] is >= (byte)Kind.CompareRequest and <= (byte)Kind.ChunkPart;

    /// <summary>
    /// Decodes a message, or returns null if it is malformed. The bytes of a <see cref="Chunk"/> are a slice of the input.
    /// <paramref name="voterCount"/> is 0 in Available mode, in which a group has no voter configuration.
    /// </summary>
    public static StateMessage? Read(ReadOnlyMemory<byte> message, int voterCount)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var kind)) // the first byte is RaftMessageKind.StateSync
            return null;
        StateMessage? value = (Kind)kind switch
        {
            Kind.CompareRequest => new CompareRequest(reader.ReadCursor(), Lineage: null),
            Kind.CompareResponse => new CompareResponse(reader.ReadCursor(), reader.ReadBool()),
            Kind.Request => new Request(reader.ReadUInt64()),
            Kind.Offer => ReadOffer(ref reader, voterCount),
            Kind.ChunkRequest => new ChunkRequest(reader.ReadUInt64()),
            Kind.Chunk => new Chunk(reader.ReadUInt64(), reader.ReadBool(), reader.ReadSlice(message)),
            Kind.Unavailable => new Unavailable(reader.ReadUInt64()),
            Kind.ChunkPart => new Chunk(reader.ReadUInt64(), IsEnd: false, reader.ReadSlice(message)) { IsPartial = true },
            _ => null,
        };

        // Add the optional trailing fields: an offer's term history, and the lineage. FindField reads from a copy of the reader.
        if (value is Offer bareOffer && TermHistory.FindField(reader) is { IsEmpty: false } termBytes)
        {
            var field = new PostcardReader(termBytes);
            if (TermHistory.Read(ref field) is not { } terms || terms.Last != bareOffer.Cursor)
                return null;
            value = bareOffer with { Terms = terms };
        }

        if (value is null || !reader.IsValid() || !MessageTail.TryRead(ref reader, supportsExtensions: true, out var tail))
            return null;
        return value switch
        {
            CompareRequest compare => compare with { Lineage = tail.Lineage },
            CompareResponse response => response with { IsLogLarge = tail.IsLogLarge },
            Offer offer => offer with { Lineage = tail.Lineage },
            _ => value,
        };
    }

    public SharedFrame ToFrame()
    {
        var configBytes = this is Offer { Configuration: { } offeredConfig } ? offeredConfig.Entry.Encode().ToArray() : null;
        var variableBytes = this switch { Chunk { Bytes.Length: var length } => length, Offer => TermHistory.MaxLength, _ => 0 };
        var frame = SharedFrame.Rent(checked(MaxFixedFieldBytes + (configBytes?.Length ?? 0) + variableBytes));
        var writer = RaftFrames.BeginMessage(frame, RaftMessageKind.StateSync);
        switch (this)
        {
            case CompareRequest compare:
                writer.WriteVariant((uint)Kind.CompareRequest);
                compare.Cursor.Write(ref writer);
                new MessageTail(compare.Lineage, Round: null).Write(ref writer);
                break;
            case CompareResponse response:
                writer.WriteVariant((uint)Kind.CompareResponse);
                response.Cursor.Write(ref writer);
                writer.WriteBool(response.IsSame);
                new MessageTail { IsLogLarge = response.IsLogLarge }.Write(ref writer);
                break;
            case Request request:
                WriteKindAndTransferId(ref writer, Kind.Request, request.TransferId);
                break;
            case Offer offer:
                WriteKindAndTransferId(ref writer, Kind.Offer, offer.TransferId);
                offer.Cursor.Write(ref writer);
                writer.WriteOption(configBytes is not null);
                if (offer.Configuration is { } config)
                {
                    config.Index.Write(ref writer);
                    writer.WriteBytes(configBytes);
                }

                new MessageTail(offer.Lineage, Round: null).Write(ref writer);
                if (offer.Terms is { } terms)
                    WriteTerms(ref writer, terms);
                break;
            case ChunkRequest next:
                WriteKindAndTransferId(ref writer, Kind.ChunkRequest, next.TransferId);
                break;
            case Chunk { IsPartial: true } part:
                WriteKindAndTransferId(ref writer, Kind.ChunkPart, part.TransferId);
                writer.WriteBytes(part.Bytes.Span);
                break;
            case Chunk chunk:
                WriteKindAndTransferId(ref writer, Kind.Chunk, chunk.TransferId);
                writer.WriteBool(chunk.IsEnd);
                writer.WriteBytes(chunk.Bytes.Span);
                break;
            case Unavailable unavailable:
                WriteKindAndTransferId(ref writer, Kind.Unavailable, unavailable.TransferId);
                break;
        }

        return RaftFrames.EndMessage(frame, ref writer);
    }

    private static void WriteKindAndTransferId(ref PostcardWriter writer, Kind kind, ulong id)
    {
        writer.WriteVariant((uint)kind);
        writer.WriteUInt64(id);
    }

    private static void WriteTerms(ref PostcardWriter writer, TermHistory terms)
    {
        var value = new PostcardWriter(new byte[TermHistory.MaxLength]);
        terms.Write(ref value);
        writer.WriteTlv(TermHistory.TlvType, value.Written);
    }

    private static Offer? ReadOffer(scoped ref PostcardReader reader, int voterCount)
    {
        var offer = new Offer(reader.ReadUInt64(), reader.ReadCursor(), Configuration: null, Lineage: null);
        var expectsConfiguration = voterCount > 0;
        if (offer.Cursor.Index.IsZero || reader.ReadBool() != expectsConfiguration)
            return null;
        if (!expectsConfiguration)
            return offer;
        var index = reader.ReadIndex();
        return index <= offer.Cursor.Index && ConfigEntry.TryRead(reader.ReadBytes(), voterCount, out var entry) && entry is not null
            ? offer with { Configuration = (index, entry) }
            : null;
    }

    /// <summary>Asks the leader whether its log contains the given entry, so that it can serve all later entries.</summary>
    internal sealed record CompareRequest(LogCursor Cursor, UniqueId? Lineage) : StateMessage;

    /// <summary>The response to <see cref="CompareRequest"/>. <c>IsSame</c> is true if the leader's log contains the entry.</summary>
    internal sealed record CompareResponse(LogCursor Cursor, bool IsSame) : StateMessage
    {
        /// <inheritdoc cref="MessageTail.IsLogLarge"/>
        public bool IsLogLarge { get; init; }
    }

    /// <summary>Asks a member to take a snapshot.</summary>
    internal sealed record Request(ulong TransferId) : StateMessage;

    /// <summary>Offers a snapshot that ends at a log position, with its voter configuration if the group has one.</summary>
    internal sealed record Offer(
        ulong TransferId, LogCursor Cursor, (LogIndex Index, ConfigEntry Entry)? Configuration, UniqueId? Lineage) : StateMessage
    {
        /// <summary>In Available mode, the last entry of each term in the snapshot. It shows the receiver where the two logs diverge.</summary>
        public TermHistory? Terms { get; init; }
    }

    internal sealed record ChunkRequest(ulong TransferId) : StateMessage;

    /// <summary>One chunk of the snapshot, or the marker for its end.</summary>
    internal sealed record Chunk(ulong TransferId, bool IsEnd, ReadOnlyMemory<byte> Bytes) : StateMessage
    {
        /// <summary>
        /// Whether the next message continues this chunk. Such a part has its own <see cref="Kind"/>, so that a release that cannot join
        /// parts rejects the message instead of loading a part as if it were a chunk.
        /// </summary>
        public bool IsPartial { get; init; }
    }

    /// <summary>Refuses or aborts a transfer.</summary>
    internal sealed record Unavailable(ulong TransferId) : StateMessage;
}
