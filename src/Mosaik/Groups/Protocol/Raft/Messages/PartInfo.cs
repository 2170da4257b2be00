using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>What a leader or a candidate says of its part of the network while parts may be meeting.</summary>
/// <param name="Size">How many members the part has.</param>
/// <param name="TermHistory">The last committed entry of each of its latest terms, the newest first; at least one.</param>
internal sealed record PartInfo(ulong Size, IReadOnlyList<LogCursor> TermHistory)
{
    /// <summary>How many terms are named at most.</summary>
    public const int MaxTerms = 8;

    /// <summary>The most bytes <see cref="Write"/> takes.</summary>
    public const int MaxLength = 2 + 10 + (MaxTerms * 20);

    /// <summary>Reads the value of the TLV; null when it is malformed.</summary>
    public static PartInfo? Read(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        if (!reader.TryReadUInt64(out var size))
            return null;
        var ends = new List<LogCursor>();
        while (!reader.IsAtEnd)
        {
            if (ends.Count == MaxTerms || !LogCursor.TryRead(ref reader, out var end) || !RaftWire.IsSane(end))
                return null;
            ends.Add(end);
        }

        return ends.Count > 0 ? new PartInfo(size, ends) : null;
    }

    /// <summary>Writes length and value.</summary>
    public void Write(ref PostcardWriter writer)
    {
        Span<byte> room = stackalloc byte[MaxLength];
        var value = new PostcardWriter(room);
        value.WriteUInt64(Size);
        foreach (var end in TermHistory)
            end.Write(ref value);
        writer.WriteBytes(value.Written);
    }
}
