using System.Runtime.CompilerServices;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>The messages with which a member gets the state of a collection from others.</summary>
internal abstract record SnapshotMessage
{
    private const ulong RosterType = 0x13;
    private const ulong AncestryType = TermHistory.TlvType;
    private const ulong PastType = 0x19;
    private const int MaxSmall = 96;

    private SnapshotMessage()
    {
    }

    private enum Kind : uint
    {
        Request = 0,
        Offer = 1,
        Fetch = 2,
        Chunk = 3,
        Unavailable = 4,
    }

    /// <summary>Reads a message of state sync, without the tag of the bond; null when it is malformed.</summary>
    public static SnapshotMessage? Read(ReadOnlyMemory<byte> message, bool isExtended)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var kind))
            return null;
        if ((Kind)kind == Kind.Request)
            return ReadRequest(ref reader, isExtended);
        if ((Kind)kind > Kind.Unavailable || !LogCursor.TryRead(ref reader, out var anchor) || !RaftWire.IsSane(anchor))
            return null;
        switch ((Kind)kind)
        {
            case Kind.Offer:
                if (!reader.TryReadUInt64(out var count) || count > int.MaxValue)
                    return null;
                var offer = new Offer(anchor, (int)count, null);
                return isExtended ? ReadTail(ref reader, offer) : offer;
            case Kind.Fetch:
                return reader.TryReadUInt64(out var start) && reader.TryReadUInt64(out var end)
                    ? new Fetch(anchor, start, end)
                    : null;
            case Kind.Chunk:
                return reader.TryReadUInt64(out var offset) && reader.TryReadCount(1, out var items)
                    ? new Chunk(anchor, offset, items, message[reader.Position..])
                    : null;
            default:
                return new Unavailable(anchor);
        }
    }

    /// <summary>Asks the leader for a snapshot, or for what is behind a cursor of the own log.</summary>
    public static SharedFrame RequestFrame(LogCursor? last = null, UniqueId? lineage = null, Ancestry? ancestry = null)
    {
        var terms = ancestry?.Encode() ?? default;
        var frame = SharedFrame.Rent(MaxSmall + MessageTail.MaxLength + terms.Length);
        var writer = Begin(frame, Kind.Request);
        if (last is { } cursor)
        {
            cursor.Write(ref writer);
            new MessageTail(lineage, null).Write(ref writer);
            WriteTlv(ref writer, AncestryType, terms);
        }

        return RaftFrames.Seal(frame, ref writer);
    }

    /// <summary>Offers a snapshot.</summary>
    public static SharedFrame OfferFrame(LogCursor anchor, int count, RosterAt? roster, Ancestry? ancestry = null, Past? past = null)
    {
        var entry = roster?.Encode() ?? default;
        var terms = ancestry?.Encode() ?? default;
        var entries = past?.Encode() ?? default;
        var frame = SharedFrame.Rent(MaxSmall + entry.Length + terms.Length + entries.Length);
        var writer = Begin(frame, Kind.Offer);
        anchor.Write(ref writer);
        writer.WriteCount(count);
        WriteTlv(ref writer, RosterType, entry);
        WriteTlv(ref writer, AncestryType, terms);
        WriteTlv(ref writer, PastType, entries);
        return RaftFrames.Seal(frame, ref writer);
    }

    /// <summary>Asks for items.</summary>
    public static SharedFrame FetchFrame(LogCursor anchor, int start, int end)
    {
        var frame = SharedFrame.Rent(MaxSmall);
        var writer = Begin(frame, Kind.Fetch);
        anchor.Write(ref writer);
        writer.WriteCount(start);
        writer.WriteCount(end);
        return RaftFrames.Seal(frame, ref writer);
    }

    /// <summary>Items, as they are stored.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // as for those who call it
    public static SharedFrame ChunkFrame(LogCursor anchor, int offset, List<StoredItem> items, long bytes)
    {
        var frame = SharedFrame.Rent(checked((int)(MaxSmall + bytes)));
        var writer = Begin(frame, Kind.Chunk);
        anchor.Write(ref writer);
        writer.WriteCount(offset);
        writer.WriteCount(items.Count);
        foreach (var item in items)
            writer.WriteRaw(item.Bytes);
        return RaftFrames.Seal(frame, ref writer);
    }

    /// <summary>Says that a snapshot is gone.</summary>
    public static SharedFrame UnavailableFrame(LogCursor anchor)
    {
        var frame = SharedFrame.Rent(MaxSmall);
        var writer = Begin(frame, Kind.Unavailable);
        anchor.Write(ref writer);
        return RaftFrames.Seal(frame, ref writer);
    }

    private static PostcardWriter Begin(SharedFrame frame, Kind kind)
    {
        var writer = RaftFrames.Begin(frame, RaftMessageKind.StateSync);
        writer.WriteVariant((uint)kind);
        return writer;
    }

    private static void WriteTlv(ref PostcardWriter writer, ulong type, ReadOnlyMemory<byte> value)
    {
        if (value.IsEmpty)
            return;
        writer.WriteUInt64(type);
        writer.WriteBytes(value.Span);
    }

    /// <summary>Whoever does not know of the cursor neither sends nor reads it.</summary>
    private static Request? ReadRequest(scoped ref PostcardReader reader, bool isExtended)
    {
        if (!isExtended || reader.IsAtEnd)
            return new Request(null, null);
        if (!LogCursor.TryRead(ref reader, out var last) || !RaftWire.IsSane(last))
            return null;
        var terms = TermHistory.FindIn(reader);
        var ancestry = terms.IsEmpty ? null : Ancestry.Read(terms);
        return MessageTail.TryRead(ref reader, isExtended, out var tail) && (terms.IsEmpty || ancestry is not null)
            ? new Request(last, tail.Lineage, ancestry)
            : null;
    }

    private static Offer? ReadTail(scoped ref PostcardReader reader, Offer offer)
    {
        var (roster, ancestry, past) = (default(RosterAt), default(Ancestry), default(Past));
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value))
                return null;
            var isGood = type switch
            {
                RosterType => roster is null && RosterAt.TryRead(value, out roster),
                AncestryType => ancestry is null && (ancestry = Ancestry.Read(value))?.Last == offer.Anchor,
                PastType => past is null && (past = Past.Read(value, offer.Anchor)) is not null,
                _ => true,
            };
            if (!isGood)
                return null;
        }

        return offer with { VoterSet = roster, Ancestry = ancestry, Past = past };
    }

    /// <summary>Give me the state, or what is behind the last entry that I have for certain.</summary>
    internal sealed record Request(LogCursor? Last, UniqueId? Lineage, Ancestry? Ancestry = null) : SnapshotMessage;

    /// <summary>Here is one.</summary>
    internal sealed record Offer(LogCursor Anchor, int Count, RosterAt? VoterSet, Ancestry? Ancestry = null, Past? Past = null) : SnapshotMessage;

    /// <summary>Give me these items of it; the end is not included.</summary>
    internal sealed record Fetch(LogCursor Anchor, ulong Start, ulong End) : SnapshotMessage;

    /// <summary>Items from a position on, still encoded.</summary>
    internal sealed record Chunk(LogCursor Anchor, ulong Offset, int Count, ReadOnlyMemory<byte> Items) : SnapshotMessage;

    /// <summary>There is none at this place, or no longer.</summary>
    internal sealed record Unavailable(LogCursor Anchor) : SnapshotMessage;
}
