using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// An immutable set of log entries, represented by the last entry of each term. It keeps the 256 most recently advanced terms.
/// </summary>
internal sealed class VersionVector
{
    public const int MaxLength = 2 + (MaxTerms * EntryId.MaxLength);

    private const int MaxTerms = 256;

    private readonly List<EntryId> _ends = [];

    public VersionVector(params IEnumerable<EntryId> entries)
    {
        foreach (var entry in entries.Where(entry => !Has(entry)))
        {
            if (_ends.RemoveAll(end => end.Term == entry.Term) == 0 && _ends.Count == MaxTerms)
                _ends.RemoveAt(0);
            _ends.Add(entry);
        }
    }

    public bool IsEmpty => _ends.Count == 0;

    /// <summary>The last index of a term, or 0.</summary>
    public ulong this[ulong term] => _ends.Find(end => end.Term == term).Index;

    /// <summary>Reads what <see cref="Write"/> wrote; null if it is malformed.</summary>
    public static VersionVector? Read(scoped ref PostcardReader reader) =>
        EntryId.ReadList(ref reader, MaxTerms) is var ends && reader.IsValid() ? new(ends) : null;

    public static VersionVector Union(params VersionVector[] vectors) => new(vectors.SelectMany(static vector => vector._ends));

    public bool Has(EntryId entry) => entry.Index == 0 || entry.IsIn(CollectionsMarshal.AsSpan(_ends));

    /// <summary>The terms in which this vector is ahead of another one.</summary>
    public VersionVector Beyond(VersionVector other) => new(_ends.Where(end => !other.Has(end)));

    /// <summary>Whether another vector is a subset of this one. An empty vector stands for unknown entries, and is never covered.</summary>
    public bool Covers(VersionVector other) => !other.IsEmpty && other._ends.TrueForAll(Has);

    /// <summary>Whether the vectors have a term in common.</summary>
    public bool Overlaps(VersionVector other) => _ends.Exists(end => other[end.Term] > 0);

    public void Write(ref PostcardWriter writer) => EntryId.WriteList(ref writer, _ends);
}

/// <summary>Identifies an entry among the logs of all sides, because .NET leaders never share a term.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryId(ulong Term, ulong Index)
{
    public const int MaxLength = 20;

    /// <summary>Every bootstrap starts with term 1, so its lineage replaces that term. The term is 0 if the lineage is unknown.</summary>
    public static EntryId Of(Term term, ulong index, UniqueId? lineage) =>
        new(term.Value != 1 ? term.Value : lineage is { } id ? BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()) | (1UL << 63) : 0, index);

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

    /// <summary>Whether the log of another entry can contain this one. As a signed number, a lineage is less than every term.</summary>
    public bool MayPrecede(EntryId other) => (long)Term <= (long)other.Term && Index < other.Index;

    /// <summary>Whether a list has this entry, or a later one of the same term.</summary>
    public bool IsIn(ReadOnlySpan<EntryId> entries)
    {
        foreach (var entry in entries)
        {
            if (entry.Term == Term)
                return entry.Index >= Index;
        }

        return false;
    }
}
