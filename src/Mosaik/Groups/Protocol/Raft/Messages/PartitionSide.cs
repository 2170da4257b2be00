using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>
/// A leader's or candidate's description of its side of a healing network partition. Members compare the descriptions to choose the log that
/// survives: if both sides have committed entries, a side that can merge its writes yields to one that cannot, and otherwise the larger side wins.
/// </summary>
/// <param name="Size">The number of members on that side.</param>
/// <param name="TermHistory">The last committed entry of each of the latest terms, newest first. It is never empty.</param>
internal sealed record PartitionSide(ulong Size, IReadOnlyList<LogCursor> TermHistory)
{
    public const int MaxTerms = 8, MaxMergeRanges = 5;

    /// <summary>The maximum number of bytes that <see cref="WriteMergeRanges"/> writes: the length prefix, and two varints per range.</summary>
    public const int MaxMergeRangesLength = 1 + (MaxMergeRanges * 20);

    /// <summary>
    /// The maximum number of bytes that <see cref="Write"/> writes: the length prefix, the size, and two varints of up to 10 bytes per
    /// term.
    /// </summary>
    public const int MaxLength = 2 + 10 + (MaxTerms * 20);

    /// <summary>
    /// The fork points after which the sender could merge all of its writes into another log. Null if its state machine never merges, or if
    /// its release does not report them. They have their own TLV, which such a release skips.
    /// </summary>
    public IReadOnlyList<LogRange>? MergeRanges { get; init; }

    /// <summary>Decodes the value of the TLV with <see cref="MergeRanges"/>. Returns null if it is malformed.</summary>
    public static List<LogRange>? ReadMergeRanges(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        var ranges = new List<LogRange>();
        while (!reader.IsAtEnd && reader.Require(ranges.Count < MaxMergeRanges))
            ranges.Add(new LogRange(reader.ReadIndex(), reader.ReadIndex()));
        return reader.IsValid() ? ranges : null;
    }

    /// <summary>Decodes the value of the type-length-value (TLV) field. Returns null if it is malformed.</summary>
    public static PartitionSide? Read(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        var size = reader.ReadUInt64();
        var termEnds = new List<LogCursor>();
        while (!reader.IsAtEnd && reader.Require(termEnds.Count < MaxTerms))
            termEnds.Add(reader.ReadCursor());
        return reader.Require(termEnds.Count > 0) ? new PartitionSide(size, termEnds) : null;
    }

    /// <summary>Writes the length and the value of the TLV.</summary>
    public void Write(ref PostcardWriter writer)
    {
        Span<byte> buffer = stackalloc byte[MaxLength];
        var value = new PostcardWriter(buffer);
        value.WriteUInt64(Size);
        foreach (var end in TermHistory)
            end.Write(ref value);
        writer.WriteBytes(value.Written);
    }

    /// <summary>Writes the length and the value of the TLV with <see cref="MergeRanges"/>.</summary>
    public void WriteMergeRanges(ref PostcardWriter writer)
    {
        Span<byte> buffer = stackalloc byte[MaxMergeRangesLength];
        var value = new PostcardWriter(buffer);
        foreach (var range in MergeRanges ?? [])
            range.Write(ref value);
        writer.WriteBytes(value.Written);
    }
}
