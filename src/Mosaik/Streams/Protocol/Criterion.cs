using System.Collections.Immutable;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// One condition of a <see cref="Criteria"/> filter: a field or property (member) of the message equals one of several values, or lies in
/// an inclusive range.
/// </summary>
/// <remarks>Values are postcard-encoded as the member's type. Instances have value equality.</remarks>
internal sealed class Criterion : IEquatable<Criterion>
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

    /// <inheritdoc/>
    public bool Equals(Criterion? other) =>
        other is not null && Member == other.Member && BytesEqual(From, other.From) && BytesEqual(To, other.To)
        && AnyOf.Length == other.AnyOf.Length && AnyOf.Zip(other.AnyOf, BytesEqual).All(static isEqual => isEqual);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Criterion);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Member, AnyOf.Length, From?.Length, To?.Length);

    /// <inheritdoc/>
    public override string ToString()
    {
        var member = Member.Length == 0 ? "datum" : Member;
        return AnyOf.IsEmpty
            ? $"{(From is null ? "" : ToHex(From) + " ≤ ")}{member}{(To is null ? "" : " ≤ " + ToHex(To))}"
            : $"{member} = {string.Join(" | ", AnyOf.Select(ToHex))}";
    }

    private static bool BytesEqual(byte[]? x, byte[]? y) => x is null ? y is null : y is not null && x.AsSpan().SequenceEqual(y);

    private static string ToHex(byte[] value) => "0x" + Convert.ToHexStringLower(value);
}
