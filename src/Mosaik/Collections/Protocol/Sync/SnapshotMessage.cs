using System.Runtime.CompilerServices;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>The messages with which a member gets the state of a collection from others.</summary>
internal abstract record SnapshotMessage
{
    private const ulong RosterType = 0x13;
    private const ulong AncestryType = 0x15;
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
                var (roster, ancestry) = (default(RosterAt), default(Ancestry));
                return reader.TryReadUInt64(out var count) && count <= int.MaxValue
                    && (!isExtended || TryReadTail(ref reader, anchor, out roster, out ancestry))
                    ? new Offer(anchor, (int)count, roster, ancestry)
                    : null;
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
    public static SharedFrame RequestFrame(LogCursor? last = null, UniqueId? lineage = null)
    {
        var frame = SharedFrame.Rent(MaxSmall + MessageTail.MaxLength);
        var writer = Begin(frame, Kind.Request);
        if (last is { } cursor)
        {
            cursor.Write(ref writer);
            new MessageTail(lineage, null).Write(ref writer);
        }

        return RaftFrames.Seal(frame, ref writer);
    }

    /// <summary>Offers a snapshot.</summary>
    public static SharedFrame OfferFrame(LogCursor anchor, int count, RosterAt? roster, Ancestry? ancestry = null)
    {
        var entry = roster?.Encode() ?? default;
        var terms = ancestry?.Encode() ?? default;
        var frame = SharedFrame.Rent(MaxSmall + entry.Length + terms.Length);
        var writer = Begin(frame, Kind.Offer);
        anchor.Write(ref writer);
        writer.WriteCount(count);
        if (roster is not null)
        {
            writer.WriteUInt64(RosterType);
            writer.WriteBytes(entry.Span);
        }

        if (ancestry is not null)
        {
            writer.WriteUInt64(AncestryType);
            writer.WriteBytes(terms.Span);
        }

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

    /// <summary>Whoever does not know of the cursor neither sends nor reads it.</summary>
    private static Request? ReadRequest(scoped ref PostcardReader reader, bool isExtended)
    {
        if (!isExtended || reader.IsAtEnd)
            return new Request(null, null);
        return LogCursor.TryRead(ref reader, out var last) && RaftWire.IsSane(last) && MessageTail.TryRead(ref reader, isExtended, out var tail)
            ? new Request(last, tail.Lineage)
            : null;
    }

    private static bool TryReadTail(scoped ref PostcardReader reader, LogCursor anchor, out RosterAt? roster, out Ancestry? ancestry)
    {
        (roster, ancestry) = (null, null);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value))
                return false;
            if (type == RosterType && (roster is not null || !RosterAt.TryRead(value, out roster)))
                return false;
            if (type == AncestryType && (ancestry is not null || (ancestry = Ancestry.Read(value))?.Last != anchor))
                return false;
        }

        return true;
    }

    /// <summary>Give me the state, or what is behind the last entry that I have for certain.</summary>
    internal sealed record Request(LogCursor? Last, UniqueId? Lineage) : SnapshotMessage;

    /// <summary>Here is one.</summary>
    internal sealed record Offer(LogCursor Anchor, int Count, RosterAt? Roster, Ancestry? Ancestry = null) : SnapshotMessage;

    /// <summary>Give me these items of it; the end is not included.</summary>
    internal sealed record Fetch(LogCursor Anchor, ulong Start, ulong End) : SnapshotMessage;

    /// <summary>Items from a position on, still encoded.</summary>
    internal sealed record Chunk(LogCursor Anchor, ulong Offset, int Count, ReadOnlyMemory<byte> Items) : SnapshotMessage;

    /// <summary>There is none at this place, or no longer.</summary>
    internal sealed record Unavailable(LogCursor Anchor) : SnapshotMessage;
}
