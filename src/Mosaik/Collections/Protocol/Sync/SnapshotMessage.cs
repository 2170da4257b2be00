using System.Runtime.CompilerServices;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// The messages with which a lagging member of a collection requests and fetches a snapshot. A snapshot is identified by the last log entry
/// that it includes (the "anchor" in docs/protocol/collections.md).
/// </summary>
internal abstract record SnapshotMessage
{
    private const ulong VotersType = 0x13;
    private const ulong CausalHistoryType = TermHistory.TlvType;
    private const ulong SuffixType = 0x19;
    private const int MaxHeaderBytes = 96;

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

    /// <summary>Decodes a state sync message that has no leading frame tag. Returns null if the message is malformed.</summary>
    public static SnapshotMessage? Read(ReadOnlyMemory<byte> message, bool isExtended)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var kind))
            return null;
        SnapshotMessage? value = (Kind)kind switch
        {
            Kind.Request => ReadRequest(ref reader, isExtended),
            Kind.Offer => new Offer(reader.ReadCursor(), (int)reader.ReadUInt64(int.MaxValue), null),
            Kind.Fetch => new Fetch(reader.ReadCursor(), reader.ReadUInt64(), reader.ReadUInt64()),
            Kind.Chunk => new Chunk(reader.ReadCursor(), reader.ReadUInt64(), reader.ReadCount(int.MaxValue), message[reader.Position..]),
            Kind.Unavailable => new Unavailable(reader.ReadCursor()),
            _ => null,
        };
        if (!reader.IsValid())
            return null;
        return value is Offer offer && isExtended ? ReadTail(ref reader, offer) : value;
    }

    public static SharedFrame RequestFrame(LogCursor? last = null, UniqueId? lineage = null, CausalHistory? history = null)
    {
        var terms = history?.Encode() ?? default;
        var frame = SharedFrame.Rent(MaxHeaderBytes + MessageTail.MaxLength + terms.Length);
        var writer = Begin(frame, Kind.Request);
        if (last is { } cursor)
        {
            cursor.Write(ref writer);
            new MessageTail(lineage, null).Write(ref writer);
            WriteTlv(ref writer, CausalHistoryType, terms);
        }

        return RaftFrames.Seal(frame, ref writer);
    }

    public static SharedFrame OfferFrame(LogCursor lastIncluded, int count, SnapshotVoters? voters, CausalHistory? history = null, LogSuffix? suffix = null)
    {
        var entry = voters?.Encode() ?? default;
        var terms = history?.Encode() ?? default;
        var entries = suffix?.Encode() ?? default;
        var frame = SharedFrame.Rent(MaxHeaderBytes + entry.Length + terms.Length + entries.Length);
        var writer = Begin(frame, Kind.Offer);
        lastIncluded.Write(ref writer);
        writer.WriteCount(count);
        WriteTlv(ref writer, VotersType, entry);
        WriteTlv(ref writer, CausalHistoryType, terms);
        WriteTlv(ref writer, SuffixType, entries);
        return RaftFrames.Seal(frame, ref writer);
    }

    public static SharedFrame FetchFrame(LogCursor lastIncluded, int start, int end)
    {
        var frame = SharedFrame.Rent(MaxHeaderBytes);
        var writer = Begin(frame, Kind.Fetch);
        lastIncluded.Write(ref writer);
        writer.WriteCount(start);
        writer.WriteCount(end);
        return RaftFrames.Seal(frame, ref writer);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // a node sends many items before tiered compilation would optimize this
    public static SharedFrame ChunkFrame(LogCursor lastIncluded, int offset, ItemRange items)
    {
        var frame = SharedFrame.Rent(checked((int)(MaxHeaderBytes + items.Bytes)));
        var writer = Begin(frame, Kind.Chunk);
        lastIncluded.Write(ref writer);
        writer.WriteCount(offset);
        writer.WriteCount(items.Count);
        foreach (var item in items.Parts)
            writer.WriteRaw(item.Bytes);
        return RaftFrames.Seal(frame, ref writer);
    }

    public static SharedFrame UnavailableFrame(LogCursor lastIncluded)
    {
        var frame = SharedFrame.Rent(MaxHeaderBytes);
        var writer = Begin(frame, Kind.Unavailable);
        lastIncluded.Write(ref writer);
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

    /// <summary>Peers without the .NET protocol extensions, such as Rust nodes, send requests that have no fields.</summary>
    private static Request? ReadRequest(scoped ref PostcardReader reader, bool isExtended)
    {
        if (!isExtended || reader.IsAtEnd)
            return new Request(null, null);
        var last = reader.ReadCursor();
        var terms = TermHistory.FindIn(reader);
        var history = terms.IsEmpty ? null : CausalHistory.Read(terms);
        return MessageTail.TryRead(ref reader, isExtended, out var tail) && (terms.IsEmpty || history is not null)
            ? new Request(last, tail.Lineage, history)
            : null;
    }

    private static Offer? ReadTail(scoped ref PostcardReader reader, Offer offer)
    {
        var (voters, history, suffix) = (default(SnapshotVoters), default(CausalHistory), default(LogSuffix));
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value))
                return null;
            var isValid = type switch
            {
                VotersType => voters is null && SnapshotVoters.TryRead(value, out voters),
                CausalHistoryType => history is null && (history = CausalHistory.Read(value))?.Terms.Last == offer.LastIncluded,
                SuffixType => suffix is null && (suffix = LogSuffix.Read(value, offer.LastIncluded)) is not null,
                _ => true,
            };
            if (!isValid)
                return null;
        }

        return offer with { VoterSet = voters, CausalHistory = history, Suffix = suffix };
    }

    /// <summary>Requests a snapshot, or only the log entries after the requester's last committed entry.</summary>
    internal sealed record Request(LogCursor? Last, UniqueId? Lineage, CausalHistory? CausalHistory = null) : SnapshotMessage;

    /// <summary>Announces that the sender has a snapshot ready to be fetched.</summary>
    internal sealed record Offer(LogCursor LastIncluded, int Count, SnapshotVoters? VoterSet, CausalHistory? CausalHistory = null, LogSuffix? Suffix = null) : SnapshotMessage;

    /// <summary>Requests a range of items. The end is exclusive.</summary>
    internal sealed record Fetch(LogCursor LastIncluded, ulong Start, ulong End) : SnapshotMessage;

    /// <summary>The response to a fetch: <c>Count</c> encoded items, starting at item index <c>Offset</c>.</summary>
    internal sealed record Chunk(LogCursor LastIncluded, ulong Offset, int Count, ReadOnlyMemory<byte> Items) : SnapshotMessage;

    /// <summary>Reports that the sender does not have the requested snapshot.</summary>
    internal sealed record Unavailable(LogCursor LastIncluded) : SnapshotMessage;
}
