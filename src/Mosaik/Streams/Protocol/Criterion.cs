using System.Collections.Immutable;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// One condition of a <see cref="Criteria"/> filter: a field or property (member) of the message equals one of several values, or lies in
/// an inclusive range.
/// </summary>
/// <remarks>Values are postcard-encoded as the member's type.</remarks>
internal sealed class Criterion
{
    /// <summary>The member's name in the message's type shape, or empty for the message itself.</summary>
    public required string Member { get; init; }

    /// <summary>The matching values. Empty for a range.</summary>
    public ImmutableArray<byte[]> AnyOf { get; init; } = [];

    /// <summary>The smallest value of a range, if it has one.</summary>
    public byte[]? From { get; init; }

    /// <summary>The largest value of a range, if it has one.</summary>
    public byte[]? To { get; init; }

    /// <summary>The .NET type of the values. Null for a condition received from a peer.</summary>
    public Type? ValueType { get; init; }

    public override string ToString()
    {
        var member = Member.Length == 0 ? "datum" : Member;
        return AnyOf.IsEmpty
            ? $"{(From is null ? "" : ToHex(From) + " ≤ ")}{member}{(To is null ? "" : " ≤ " + ToHex(To))}"
            : $"{member} = {string.Join(" | ", AnyOf.Select(ToHex))}";
    }

    private static string ToHex(byte[] value) => "0x" + Convert.ToHexStringLower(value);
}
