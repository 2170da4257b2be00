using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// An immutable set of log entries, represented by the last entry of each term: (term 5, index 20) stands for all entries of term 5 up to
/// index 20. Merges after a network partition use it to compare logs. It keeps the 256 most recently advanced terms.
/// </summary>
internal sealed class VersionVector
{
    public const int MaxEncodedLength = 2 + (MaxTerms * EntryId.MaxEncodedLength); // the count needs up to 2 bytes

    private const int MaxTerms = 256;

    private readonly List<EntryId> _termEnds = [];

    public VersionVector(params IEnumerable<EntryId> entries)
    {
        // The filter is lazy, so it also sees the entries that this loop has added.
        foreach (var entry in entries.Where(entry => !Contains(entry)))
        {
            _termEnds.RemoveAll(end => end.Term == entry.Term);
            if (_termEnds.Count == MaxTerms)
                _termEnds.RemoveAt(0);
            _termEnds.Add(entry);
        }
    }

    public bool IsEmpty => _termEnds.Count == 0;

    /// <summary>The highest index that the vector contains for a term, or 0 if the term is absent.</summary>
    public ulong this[ulong term] => _termEnds.Find(end => end.Term == term).Index;

    /// <summary>Decodes the output of <see cref="Write"/>. Returns null if the input is malformed.</summary>
    public static VersionVector? Read(scoped ref PostcardReader reader) =>
        EntryId.ReadList(ref reader, MaxTerms) is var ends && reader.IsValid() ? new(ends) : null;

    public static VersionVector Union(params VersionVector[] vectors) => new(vectors.SelectMany(static vector => vector._termEnds));

    public bool Contains(EntryId entry) => entry.Index == 0 || entry.IsCoveredBy(CollectionsMarshal.AsSpan(_termEnds));

    /// <summary>Returns a vector with only the terms in which this vector is ahead of <paramref name="other"/>.</summary>
    public VersionVector Except(VersionVector other) => new(_termEnds.Where(end => !other.Contains(end)));

    /// <summary>
    /// Whether this vector contains all entries of <paramref name="other"/>. Returns false if <paramref name="other"/> is empty, because an
    /// empty vector means that the entries are unknown.
    /// </summary>
    public bool Covers(VersionVector other) => !other.IsEmpty && other._termEnds.TrueForAll(Contains);

    public bool SharesTermWith(VersionVector other) => _termEnds.Exists(end => other[end.Term] > 0);

    public void Write(ref PostcardWriter writer) => EntryId.WriteList(ref writer, _termEnds);
}

/// <summary>
/// Identifies a log entry by term and index. The id is unique across all sides of a network partition, because in this implementation two
/// leaders never use the same term. That guarantee does not cover Rust peers.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryId(ulong Term, ulong Index)
{
    public const int MaxEncodedLength = 20; // two varints of up to 10 bytes

    /// <summary>
    /// Creates an entry id. Term 1 is not unique, because every bootstrapped log starts with it. It is therefore replaced by a number
    /// derived from the log's lineage (the id of its bootstrap), or by 0 if the lineage is unknown.
    /// </summary>
    public static EntryId Create(Term term, ulong index, UniqueId? lineage)
    {
        const ulong TopBit = 1UL << 63;
        if (term.Value != 1)
            return new(term.Value, index);
        return new(lineage is { } id ? BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()) | TopBit : 0, index);
    }

    public static EntryId[] ReadList(scoped ref PostcardReader reader, int maxCount) =>
        reader.ReadList(maxCount, static (ref r) => new EntryId(r.ReadUInt64(), r.ReadUInt64()), minItemBytes: 2);

    public static void WriteList(ref PostcardWriter writer, IReadOnlyList<EntryId> entries)
    {
        writer.WriteCount(entries.Count);
        foreach (var (term, index) in entries)
        {
            writer.WriteUInt64(term);
            writer.WriteUInt64(index);
        }
    }

    /// <summary>
    /// Whether this entry could precede <paramref name="other"/> in the same log. Terms are compared as signed numbers, so that the
    /// replacement for term 1, whose top bit is set, sorts first.
    /// </summary>
    public bool MayPrecede(EntryId other) => (long)Term <= (long)other.Term && Index < other.Index;

    /// <summary>Whether a list contains this entry or a later entry of the same term.</summary>
    public bool IsCoveredBy(ReadOnlySpan<EntryId> entries)
    {
        foreach (var entry in entries)
        {
            if (entry.Term == Term)
                return entry.Index >= Index;
        }

        return false;
    }
}
