using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Encodes values that are equal in .NET alike, although postcard preserves their scale or kind.</summary>
internal static class KeyNormalizer
{
    public static PostcardSerializer Serializer { get; } =
        CreateSerializer(TrimZeros, static value => value.Kind == DateTimeKind.Unspecified ? DateTime.SpecifyKind(value, DateTimeKind.Utc) : value);

    /// <summary>Returns a serializer that replaces each decimal and each time before it writes them.</summary>
    public static PostcardSerializer CreateSerializer(Func<decimal, decimal> replaceNumber, Func<DateTime, DateTime> replaceTime) =>
        new(new Normalizing<decimal>(replaceNumber), new Normalizing<DateTime>(replaceTime));

    public static decimal TrimZeros(decimal value) => value == 0 ? 0 : value / 1.0000000000000000000000000000m; // the quotient has no trailing zeros

    private sealed class Normalizing<TValue>(Func<TValue, TValue> normalize) : PostcardConverter<TValue>
    {
        private readonly PostcardConverter<TValue> _inner = PostcardSerializer.Default.GetConverter<TValue>();

        public override int MinimumSize => _inner.MinimumSize;

        public override void Write(ref PostcardWriter writer, in TValue value) => _inner.Write(ref writer, normalize(value));

        public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TValue value) => _inner.TryRead(ref reader, out value);
    }
}
