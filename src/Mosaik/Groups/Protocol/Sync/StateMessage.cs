using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// The messages by which states travel, behind those of log replay (docs/protocol/groups.md#snapshots).
/// </summary>
internal abstract record StateMessage
{
    private const int MaxSmall = 128 + MessageTail.MaxLength;

    private StateMessage()
    {
    }

    private enum Kind : uint
    {
        Compare = 4,
        Compared = 5,
        Request = 6,
        Offer = 7,
        Next = 8,
        Piece = 9,
        Unavailable = 10,
    }

    /// <summary>Whether a StateSync message, without the bond tag, is one of these.</summary>
    public static bool IsOne(ReadOnlySpan<byte> message) =>
        message.Length > 1 && message[1] is >= (byte)Kind.Compare and <= (byte)Kind.Unavailable;

    /// <summary>Reads one; bytes are slices of it.</summary>
    public static StateMessage? Read(ReadOnlyMemory<byte> message, int voters)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var kind))
            return null;
        StateMessage? value = (Kind)kind switch
        {
            Kind.Compare => TryReadCursor(ref reader, out var cursor) ? new Compare(cursor, null) : null,
            Kind.Compared => TryReadCursor(ref reader, out var cursor) && reader.TryReadBool(out var isSame)
                ? new Compared(cursor, isSame)
                : null,
            Kind.Request => reader.TryReadUInt64(out var id) ? new Request(id) : null,
            Kind.Offer => ReadOffer(ref reader, voters),
            Kind.Next => reader.TryReadUInt64(out var id) ? new Next(id) : null,
            Kind.Piece => ReadPiece(ref reader, message),
            Kind.Unavailable => reader.TryReadUInt64(out var id) ? new Unavailable(id) : null,
            _ => null,
        };
        if (value is Offer plain && TermHistory.FindIn(reader) is { IsEmpty: false } found)
        {
            var field = new PostcardReader(found);
            value = TermHistory.Read(ref field) is { } terms && terms.Last == plain.Anchor ? plain with { Terms = terms } : null;
        }

        if (value is null || !MessageTail.TryRead(ref reader, isExtended: true, out var tail))
            return null;
        return value switch
        {
            Compare compare => compare with { Lineage = tail.Lineage },
            Offer offer => offer with { Lineage = tail.Lineage },
            _ => value,
        };
    }

    /// <summary>Serializes it.</summary>
    public SharedFrame ToFrame()
    {
        var roster = this is Offer { VoterSet: { } entry } ? entry.Entry.Encode().ToArray() : null;
        var rest = this is Piece { Bytes.Length: var length } ? length : this is Offer ? TermHistory.MaxLength : 0;
        var frame = SharedFrame.Rent(checked(MaxSmall + (roster?.Length ?? 0) + rest));
        var writer = RaftFrames.Begin(frame, RaftMessageKind.StateSync);
        switch (this)
        {
            case Compare compare:
                writer.WriteVariant((uint)Kind.Compare);
                compare.Cursor.Write(ref writer);
                new MessageTail(compare.Lineage, null).Write(ref writer);
                break;
            case Compared compared:
                writer.WriteVariant((uint)Kind.Compared);
                compared.Cursor.Write(ref writer);
                writer.WriteBool(compared.IsSame);
                break;
            case Request request:
                WriteId(ref writer, Kind.Request, request.Id);
                break;
            case Offer offer:
                WriteId(ref writer, Kind.Offer, offer.Id);
                offer.Anchor.Write(ref writer);
                writer.WriteOption(roster is not null);
                if (offer.VoterSet is { } last)
                {
                    last.Index.Write(ref writer);
                    writer.WriteBytes(roster);
                }

                new MessageTail(offer.Lineage, null).Write(ref writer);
                if (offer.Terms is { } terms)
                    WriteTerms(ref writer, terms);
                break;
            case Next next:
                WriteId(ref writer, Kind.Next, next.Id);
                break;
            case Piece piece:
                WriteId(ref writer, Kind.Piece, piece.Id);
                writer.WriteBool(piece.IsEnd);
                writer.WriteBytes(piece.Bytes.Span);
                break;
            case Unavailable unavailable:
                WriteId(ref writer, Kind.Unavailable, unavailable.Id);
                break;
        }

        return RaftFrames.Seal(frame, ref writer);
    }

    private static void WriteId(ref PostcardWriter writer, Kind kind, ulong id)
    {
        writer.WriteVariant((uint)kind);
        writer.WriteUInt64(id);
    }

    private static void WriteTerms(ref PostcardWriter writer, TermHistory terms)
    {
        var value = new PostcardWriter(new byte[TermHistory.MaxLength]);
        terms.Write(ref value);
        writer.WriteUInt64(TermHistory.TlvType);
        writer.WriteBytes(value.Written);
    }

    private static bool TryReadCursor(scoped ref PostcardReader reader, out LogCursor cursor) =>
        LogCursor.TryRead(ref reader, out cursor) && RaftWire.IsSane(cursor);

    private static Offer? ReadOffer(scoped ref PostcardReader reader, int voters)
    {
        if (!reader.TryReadUInt64(out var id) || !TryReadCursor(ref reader, out var anchor)
            || anchor.Index.IsZero || !reader.TryReadOption(out var hasRoster) || hasRoster != (voters > 0))
            return null;
        if (!hasRoster)
            return new Offer(id, anchor, null, null);
        return LogIndex.TryRead(ref reader, out var index) && index <= anchor.Index && reader.TryReadBytes(out var bytes)
            && ConfigEntry.TryRead(bytes, voters, out var entry) && entry is not null
                ? new Offer(id, anchor, (index, entry), null)
                : null;
    }

    private static Piece? ReadPiece(scoped ref PostcardReader reader, ReadOnlyMemory<byte> message) =>
        reader.TryReadUInt64(out var id) && reader.TryReadBool(out var isEnd) && reader.TryReadBytes(out var bytes)
            ? new Piece(id, isEnd, message.Slice(reader.Position - bytes.Length, bytes.Length))
            : null;

    /// <summary>Is this entry in your log, and everything behind it?</summary>
    internal sealed record Compare(LogCursor Cursor, UniqueId? Lineage) : StateMessage;

    /// <summary>The leader's answer.</summary>
    internal sealed record Compared(LogCursor Cursor, bool IsSame) : StateMessage;

    /// <summary>Save your state for me.</summary>
    internal sealed record Request(ulong Id) : StateMessage;

    /// <summary>It is that after this entry. In Majority with the roster it stands on.</summary>
    internal sealed record Offer(
        ulong Id, LogCursor Anchor, (LogIndex Index, ConfigEntry Entry)? VoterSet, UniqueId? Lineage) : StateMessage
    {
        /// <summary>In Available: what the state has come from.</summary>
        public TermHistory? Terms { get; init; }
    }

    /// <summary>The next piece.</summary>
    internal sealed record Next(ulong Id) : StateMessage;

    /// <summary>A piece, or the end of it.</summary>
    internal sealed record Piece(ulong Id, bool IsEnd, ReadOnlyMemory<byte> Bytes) : StateMessage;

    /// <summary>Not from here.</summary>
    internal sealed record Unavailable(ulong Id) : StateMessage;
}
