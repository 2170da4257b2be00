using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Entries of histories: for each term the last one. Keeps the terms that were raised last, so it may know less than is true.</summary>
/// <remarks>Terms are named by <see cref="Ancestry.NameOf"/>, which tells foundings apart.</remarks>
internal sealed class VersionVector
{
    /// <summary>The most bytes <see cref="Write"/> takes.</summary>
    public const int MaxLength = 2 + (MaxTerms * 20);

    private const int MaxTerms = 256;

    private readonly List<(ulong Term, ulong Index)> _ends = [];

    /// <summary>Whether it names no entry.</summary>
    public bool IsEmpty => _ends.Count == 0;

    /// <summary>The last entry of a term; 0 = none.</summary>
    public ulong this[ulong term]
    {
        get
        {
            foreach (var end in _ends)
            {
                if (end.Term == term)
                    return end.Index;
            }

            return 0;
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote; null when it is malformed.</summary>
    public static VersionVector? Read(scoped ref PostcardReader reader)
    {
        if (!reader.TryReadCount(2, out var count) || count > MaxTerms)
            return null;
        var vector = new VersionVector();
        for (; count > 0; count--)
        {
            if (!reader.TryReadUInt64(out var term) || !reader.TryReadUInt64(out var index))
                return null;
            vector.Raise(term, index);
        }

        return vector;
    }

    /// <summary>One that has all entries of several.</summary>
    public static VersionVector Union(params ReadOnlySpan<VersionVector> vectors)
    {
        var union = new VersionVector();
        foreach (var vector in vectors)
        {
            foreach (var (term, index) in vector._ends)
                union.Raise(term, index);
        }

        return union;
    }

    /// <summary>Has the entries of a term up to an index from now on.</summary>
    public void Raise(ulong term, ulong index)
    {
        if (index <= this[term])
            return;
        if (_ends.RemoveAll(e => e.Term == term) == 0 && _ends.Count == MaxTerms)
            _ends.RemoveAt(0);
        _ends.Add((term, index));
    }

    /// <summary>Whether it has an entry.</summary>
    public bool Has(EntryName entry) => entry.Index <= this[entry.Term];

    /// <summary>The terms of which it has more than another one.</summary>
    public VersionVector Beyond(VersionVector other)
    {
        var rest = new VersionVector();
        rest._ends.AddRange(_ends.Where(e => e.Index > other[e.Term]));
        return rest;
    }

    /// <summary>Whether another one names entries, and all of them are here.</summary>
    public bool Covers(VersionVector other) => !other.IsEmpty && other.Beyond(this).IsEmpty;

    /// <summary>Whether they have a term in common.</summary>
    public bool Overlaps(VersionVector other) => _ends.Exists(e => other[e.Term] > 0);

    /// <summary>Writes it.</summary>
    public void Write(ref PostcardWriter writer)
    {
        writer.WriteCount(_ends.Count);
        foreach (var (term, index) in _ends)
        {
            writer.WriteUInt64(term);
            writer.WriteUInt64(index);
        }
    }
}
