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
/// that it includes (the "anchor" in docs/protocol/collections.md). The member sends a <see cref="Request"/>, receives an <see cref="Offer"/>
/// from each member that can serve it, and then sends a <see cref="Fetch"/> for each <see cref="Chunk"/>.
/// </summary>
/// <remarks>
/// .NET members append optional type-length-value (TLV) fields. Rust members do not support these extensions. One field has the voter set.
/// The others are needed to compare two logs, and to merge them after a network partition:
/// <list type="bullet">
/// <item><c>Lineage</c> is the id of the bootstrap that started the sender's log.</item>
/// <item><c>CausalHistory</c> summarizes which log entries the sender's state reflects.</item>
/// <item><c>Suffix</c> has the sender's entries since the logs diverged.</item>
/// </list>
/// </remarks>
internal abstract record SnapshotMessage
{
    private const ulong VotersTlvType = 0x13;
    private const ulong CausalHistoryTlvType = TermHistory.TlvType;
    private const ulong SuffixTlvType = 0x19;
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

    /// <summary>Decodes a message that starts with the Raft message kind byte, which is skipped. Returns null if it is malformed.</summary>
    public static SnapshotMessage? Read(ReadOnlyMemory<byte> message, bool supportsExtensions)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var kind))
            return null;
        SnapshotMessage? value = (Kind)kind switch
        {
            Kind.Request => ReadRequest(ref reader, supportsExtensions),
            Kind.Offer => new Offer(reader.ReadCursor(), (int)reader.ReadUInt64(int.MaxValue), VoterSet: null),
            Kind.Fetch => new Fetch(reader.ReadCursor(), reader.ReadUInt64(), reader.ReadUInt64()),
            Kind.Chunk => new Chunk(reader.ReadCursor(), reader.ReadUInt64(), reader.ReadCount(int.MaxValue), message[reader.Position..]),
            Kind.Unavailable => new Unavailable(reader.ReadCursor()),
            _ => null,
        };
        if (!reader.IsValid())
            return null;
        return value is Offer offer && supportsExtensions ? ReadOfferExtensions(ref reader, offer) : value;
    }

    public static SharedFrame CreateRequestFrame(LogCursor? lastCommitted = null, UniqueId? lineage = null, CausalHistory? history = null)
    {
        var historyBytes = history?.Encode() ?? default;
        var writer = BeginFrame(Kind.Request, MaxHeaderBytes + MessageTail.MaxLength + historyBytes.Length, out var frame);
        if (lastCommitted is { } cursor)
        {
            cursor.Write(ref writer);
            new MessageTail(lineage, Round: null).Write(ref writer);
            WriteTlv(ref writer, CausalHistoryTlvType, historyBytes);
        }

        return RaftFrames.EndMessage(frame, ref writer);
    }

    public static SharedFrame CreateOfferFrame(
        LogCursor lastIncluded, int count, SnapshotVoters? voters, CausalHistory? history = null, LogSuffix? suffix = null)
    {
        var votersBytes = voters?.Encode() ?? default;
        var historyBytes = history?.Encode() ?? default;
        var suffixBytes = suffix?.Encode() ?? default;
        var writer = BeginFrame(Kind.Offer, MaxHeaderBytes + votersBytes.Length + historyBytes.Length + suffixBytes.Length, out var frame);
        lastIncluded.Write(ref writer);
        writer.WriteCount(count);
        WriteTlv(ref writer, VotersTlvType, votersBytes);
        WriteTlv(ref writer, CausalHistoryTlvType, historyBytes);
        WriteTlv(ref writer, SuffixTlvType, suffixBytes);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    public static SharedFrame CreateFetchFrame(LogCursor lastIncluded, int start, int end)
    {
        var writer = BeginFrame(Kind.Fetch, MaxHeaderBytes, out var frame);
        lastIncluded.Write(ref writer);
        writer.WriteCount(start);
        writer.WriteCount(end);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)] // a node sends many items before tiered compilation would optimize this
    public static SharedFrame CreateChunkFrame(LogCursor lastIncluded, int offset, ItemRange items)
    {
        var writer = BeginFrame(Kind.Chunk, checked((int)(MaxHeaderBytes + items.Bytes)), out var frame);
        lastIncluded.Write(ref writer);
        writer.WriteCount(offset);
        writer.WriteCount(items.Count);
        foreach (var item in items.Segments)
            writer.WriteRaw(item.Bytes);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    public static SharedFrame CreateUnavailableFrame(LogCursor lastIncluded)
    {
        var writer = BeginFrame(Kind.Unavailable, MaxHeaderBytes, out var frame);
        lastIncluded.Write(ref writer);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    private static PostcardWriter BeginFrame(Kind kind, int maxBytes, out SharedFrame frame)
    {
        frame = SharedFrame.Rent(maxBytes);
        var writer = RaftFrames.BeginMessage(frame, RaftMessageKind.StateSync);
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
    private static Request? ReadRequest(scoped ref PostcardReader reader, bool supportsExtensions)
    {
        if (!supportsExtensions || reader.IsAtEnd)
            return new Request(LastCommitted: null, Lineage: null);
        var lastCommitted = reader.ReadCursor();

        // The TLV fields are read twice: FindField looks for the history in a copy of the reader, and MessageTail then reads the lineage.
        var historyBytes = TermHistory.FindField(reader);
        var history = historyBytes.IsEmpty ? null : CausalHistory.Read(historyBytes);
        return MessageTail.TryRead(ref reader, supportsExtensions, out var tail) && (historyBytes.IsEmpty || history is not null)
            ? new Request(lastCommitted, tail.Lineage, history)
            : null;
    }

    private static Offer? ReadOfferExtensions(scoped ref PostcardReader reader, Offer offer)
    {
        var (voters, history, suffix) = (default(SnapshotVoters), default(CausalHistory), default(LogSuffix));
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value))
                return null;

            // A known field must appear only once and must decode. The history must end at the snapshot. Unknown fields are skipped.
            var isValid = type switch
            {
                VotersTlvType => voters is null && SnapshotVoters.TryRead(value, out voters),
                CausalHistoryTlvType => history is null && TryReadHistory(value, offer.LastIncluded, out history),
                SuffixTlvType => suffix is null && (suffix = LogSuffix.Read(value, offer.LastIncluded)) is not null,
                _ => true,
            };
            if (!isValid)
                return null;
        }

        return offer with { VoterSet = voters, CausalHistory = history, Suffix = suffix };
    }

    private static bool TryReadHistory(ReadOnlySpan<byte> bytes, LogCursor expectedEnd, out CausalHistory? history)
    {
        history = CausalHistory.Read(bytes);
        return history is not null && history.Terms.Last == expectedEnd;
    }

    /// <summary>Requests a snapshot, or only the log entries after the requester's last committed entry.</summary>
    internal sealed record Request(LogCursor? LastCommitted, UniqueId? Lineage, CausalHistory? CausalHistory = null) : SnapshotMessage;

    /// <summary>Announces a snapshot of <c>Count</c> items.</summary>
    internal sealed record Offer(
        LogCursor LastIncluded, int Count, SnapshotVoters? VoterSet, CausalHistory? CausalHistory = null, LogSuffix? Suffix = null) : SnapshotMessage;

    /// <summary>Requests a range of items. The end is exclusive.</summary>
    internal sealed record Fetch(LogCursor LastIncluded, ulong Start, ulong End) : SnapshotMessage;

    /// <summary>The response to a fetch: <c>Count</c> encoded items, starting at item index <c>Offset</c>.</summary>
    internal sealed record Chunk(LogCursor LastIncluded, ulong Offset, int Count, ReadOnlyMemory<byte> Items) : SnapshotMessage;

    /// <summary>
    /// Reports that the sender does not have the requested snapshot. In reply to a <see cref="Request"/> from a diverged log,
    /// <c>LastIncluded</c> is instead the last entry that both logs may share.
    /// </summary>
    internal sealed record Unavailable(LogCursor LastIncluded) : SnapshotMessage;
}
