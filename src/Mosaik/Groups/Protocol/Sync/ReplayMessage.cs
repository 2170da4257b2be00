using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// The messages with which a lagging member fetches log entries (log replay), carried as the Raft message StateSync. Between .NET members,
/// responses end with extension fields (<see cref="MessageTail"/>) that hold the lineage: the id of the bootstrap that started the log.
/// </summary>
internal abstract record ReplayMessage
{
    // Upper bounds for sizing a frame: everything except the entries, and an entry's two varints (its length and its term).
    private const int MaxFixedFieldBytes = 64 + MessageTail.MaxLength;
    private const int MaxEntryOverhead = 20;

    private ReplayMessage()
    {
    }

    private enum Kind : uint
    {
        AvailabilityRequest = 0,
        AvailabilityResponse = 1,
        FetchRequest = 2,
        FetchResponse = 3,
    }

    /// <summary>
    /// Decodes a message that starts with its <see cref="RaftMessageKind"/> byte, or returns null if it is malformed. The returned entries
    /// are slices of the message.
    /// </summary>
    public static ReplayMessage? Read(ReadOnlyMemory<byte> message, bool supportsExtensions)
    {
        var reader = new PostcardReader(message.Span);
        if (!reader.TryReadByte(out _) || !reader.TryReadUInt32(out var variant))
            return null;
        LogRange range = default;
        EntryBlock entries = default;
        var isValid = (Kind)variant switch
        {
            Kind.AvailabilityRequest => true,
            Kind.AvailabilityResponse or Kind.FetchRequest => TryReadRange(ref reader, out range),
            Kind.FetchResponse => TryReadRange(ref reader, out range)
                && EntryBlock.TryRead(ref reader, message, isTermFirst: false, out entries),
            _ => false,
        };
        if (!isValid || !MessageTail.TryRead(ref reader, supportsExtensions, out var tail))
            return null;
        return (Kind)variant switch
        {
            Kind.AvailabilityRequest => new AvailabilityRequest(),
            Kind.AvailabilityResponse => new AvailabilityResponse(range, tail.Lineage),
            Kind.FetchRequest => new FetchRequest(range),
            _ => new FetchResponse(range, entries, tail.Lineage),
        };
    }

    public static SharedFrame EncodeAvailabilityRequest() => Encode(Kind.AvailabilityRequest, range: null, tail: null);

    public static SharedFrame EncodeAvailabilityResponse(LogRange range, UniqueId? lineage) =>
        Encode(Kind.AvailabilityResponse, range, new MessageTail(lineage, Round: null));

    public static SharedFrame EncodeFetchRequest(LogRange range) => Encode(Kind.FetchRequest, range, tail: null);

    public static SharedFrame EncodeFetchResponse(LogRange range, IReadOnlyList<LogEntry> entries, UniqueId? lineage)
    {
        long size = MaxFixedFieldBytes;
        foreach (var entry in entries)
            size += entry.Bytes.Length + MaxEntryOverhead;
        var frame = SharedFrame.Rent(checked((int)size));
        var writer = BeginMessage(frame, Kind.FetchResponse);
        range.Write(ref writer);
        writer.WriteCount(entries.Count);
        foreach (var entry in entries)
        {
            writer.WriteBytes(entry.Bytes.Span);
            entry.Term.Write(ref writer);
        }

        new MessageTail(lineage, Round: null).Write(ref writer);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    private static SharedFrame Encode(Kind kind, LogRange? range, MessageTail? tail)
    {
        var frame = SharedFrame.Rent(MaxFixedFieldBytes);
        var writer = BeginMessage(frame, kind);
        range?.Write(ref writer);
        tail?.Write(ref writer);
        return RaftFrames.EndMessage(frame, ref writer);
    }

    private static PostcardWriter BeginMessage(SharedFrame frame, Kind kind)
    {
        var writer = RaftFrames.BeginMessage(frame, RaftMessageKind.StateSync);
        writer.WriteVariant((uint)kind);
        return writer;
    }

    private static bool TryReadRange(scoped ref PostcardReader reader, out LogRange range) =>
        LogRange.TryRead(ref reader, out range)
        && ((RaftWire.IsInRange(range.Start) && RaftWire.IsInRange(range.End)) || reader.Fail(PostcardError.TooLarge));

    /// <summary>Asks which entries a member can serve.</summary>
    internal sealed record AvailabilityRequest : ReplayMessage;

    /// <summary>The entries that a member can serve. The range's start is exclusive: it is the last compacted index.</summary>
    internal sealed record AvailabilityResponse(LogRange Range, UniqueId? Lineage) : ReplayMessage;

    internal sealed record FetchRequest(LogRange Range) : ReplayMessage;

    /// <summary>The available part of the requested range. If no entry is available, both bounds of the range are 0.</summary>
    internal sealed record FetchResponse(LogRange Range, EntryBlock Entries, UniqueId? Lineage) : ReplayMessage;
}
