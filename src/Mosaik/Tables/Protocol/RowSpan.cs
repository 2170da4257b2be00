using System.Runtime.InteropServices;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Consecutive rows in key order, and the gaps between them. The gap before row i is point 2i, and the row is point 2i + 1. Gaps matter to
/// a transaction, because another writer can insert a row into a gap (a phantom).
/// </summary>
/// <param name="From">The first point.</param>
/// <param name="To">The point after the last point.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RowSpan(long From, long To)
{
    /// <summary>The index of the first row.</summary>
    public int Start => (int)(From / 2);

    public int End => (int)(To / 2);

    public int Count => End - Start;

    public bool IsEmpty => From == To;

    /// <summary>The rows from <paramref name="start"/> to <paramref name="end"/>, exclusive, with the gaps on both sides.</summary>
    public static RowSpan Between(int start, int end) => new(2L * start, (2L * Math.Max(start, end)) + 1);

    public static RowSpan Row(int index) => new((2L * index) + 1, (2L * index) + 2);

    public static RowSpan GapBefore(int index) => Between(index, index);

    public bool Contains(RowSpan other) => From <= other.From && other.To <= To;

    public RowSpan Intersect(RowSpan other) => new(Math.Clamp(other.From, From, To), Math.Clamp(other.To, From, To));

    /// <summary>Splits the span directly after its first rows, or directly before its last rows.</summary>
    public (RowSpan Taken, RowSpan Remaining) Split(int count, bool fromEnd)
    {
        if (count <= 0)
            return (new(From, From), this);
        var point = Math.Clamp(fromEnd ? (2 * ((long)End - count)) + 1 : 2 * ((long)Start + count), From, To);
        return fromEnd ? (new(point, To), new(From, point)) : (new(From, point), new(point, To));
    }
}
