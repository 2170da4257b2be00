using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups;

/// <summary>An inclusive range of log indices from <paramref name="Start"/> to <paramref name="End"/>.</summary>
/// <remarks>
/// The range is empty if the end is before the start. The wire format is the start followed by the end.
/// </remarks>
/// <param name="Start">The first index.</param>
/// <param name="End">The last index.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct LogRange(LogIndex Start, LogIndex End)
{
    /// <summary>Gets whether the range contains no index.</summary>
    public bool IsEmpty => End < Start;

    /// <summary>Gets the number of indices in the range, capped at <see cref="ulong.MaxValue"/>.</summary>
    public ulong Count => IsEmpty ? 0 : Math.Max(End.Value - Start.Value, End.Value - Start.Value + 1); // + 1 wraps to 0 for the full range

    /// <summary>Returns whether the range contains an index.</summary>
    /// <param name="index">The index.</param>
    /// <returns>True if the index is within the range.</returns>
    public bool Contains(LogIndex index) => index >= Start && index <= End;

    /// <summary>Formats the range as <c>start..=end</c>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => $"{Start}..={End}";

    internal static LogRange FromBounds(ulong start, ulong end) => new(new LogIndex(start), new LogIndex(end));

    internal void Write(ref PostcardWriter writer)
    {
        Start.Write(ref writer);
        End.Write(ref writer);
    }

    internal static bool TryRead(scoped ref PostcardReader reader, out LogRange range)
    {
        LogIndex end = default;
        var isValid = LogIndex.TryRead(ref reader, out var start) && LogIndex.TryRead(ref reader, out end);
        range = new LogRange(start, end);
        return isValid;
    }
}
