using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups;

/// <summary>
/// A position in a Raft log: an index and the term of the entry at that index. Positions are ordered by term, then by
/// index.
/// </summary>
/// <remarks>
/// A comparison with a <see cref="LogIndex"/> uses only the index, and a comparison with a term uses only the term. The
/// wire format is the term followed by the index.
/// </remarks>
/// <param name="Term">The term of the entry.</param>
/// <param name="Index">The index of the entry.</param>
[StructLayout(LayoutKind.Auto)]
public readonly partial record struct LogCursor(Term Term, LogIndex Index)
    : IComparable<LogCursor>, IComparable<LogIndex>, IComparable<Term>
{
    /// <summary>Gets the position before the first entry.</summary>
    public static LogCursor Zero => default;

    /// <summary>Gets whether this is the position before the first entry.</summary>
    public bool IsZero => Index.IsZero && Term.IsZero;

    /// <summary>Returns whether this position is less up to date than another.</summary>
    /// <param name="other">The other position.</param>
    /// <returns>True if this position has a lower term, or the same term and a lower index.</returns>
    public bool IsBehind(LogCursor other) => CompareTo(other) < 0;

    /// <inheritdoc/>
    public int CompareTo(LogCursor other) => Term != other.Term ? Term.CompareTo(other.Term) : Index.CompareTo(other.Index);

    /// <inheritdoc/>
    public int CompareTo(LogIndex other) => Index.CompareTo(other);

    /// <inheritdoc/>
    public int CompareTo(Term other) => Term.CompareTo(other);

    /// <summary>Formats the position as <c>(term,index)</c>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => $"({Term},{Index})";

    internal void Write(ref PostcardWriter writer)
    {
        Term.Write(ref writer);
        Index.Write(ref writer);
    }

    internal static bool TryRead(scoped ref PostcardReader reader, out LogCursor cursor)
    {
        LogIndex index = default;
        var isValid = Term.TryRead(ref reader, out var term) && LogIndex.TryRead(ref reader, out index);
        cursor = new LogCursor(term, index);
        return isValid;
    }
}
