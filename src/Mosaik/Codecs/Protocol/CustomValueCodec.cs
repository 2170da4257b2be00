using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>The value codec for a custom format, whose encoding need not be canonical or even deterministic.</summary>
internal sealed class CustomValueCodec<T>(DatumFormat format, IDatumCodec<T> codec, StoreId store) : ValueCodec<T>(format, store)
{
    private string CodecName => codec.GetType().GetDisplayName();

    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) => DecodeOrGetError(bytes, out value) is null;

    protected override byte[] Serialize(T value, int maxBytes) => LimitedBuffer.Encode(codec, value, maxBytes);

    /// <summary>For a compare-exchange, whether the stored <paramref name="value"/> equals the expected one in <paramref name="encoded"/>.</summary>
    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded)
    {
        var expected = Decode(encoded);
        if (codec is IEqualityComparer<T> comparer)
            return comparer.Equals(value, expected);
        var bytes = Serialize(expected); // re-serialize both values, so that their bytes are comparable
        if (bytes.AsSpan().SequenceEqual(Serialize(value)))
            return true;

        // If the encoding is deterministic, different bytes mean different values.
        var isDeterministic = bytes.AsSpan().SequenceEqual(encoded) && bytes.AsSpan().SequenceEqual(Serialize(expected));
        if (isDeterministic)
            return false;

        // Use Equals only as a last resort: a type whose Equals compares only an id would make every compare-exchange succeed.
        var hasValueEquality = EqualityComparer<T>.Default.Equals(expected, Decode(encoded)); // compares two copies of the same value
        if (hasValueEquality)
            return EqualityComparer<T>.Default.Equals(value, expected);
        throw new NotSupportedException(
            $"Values cannot be compared: {CodecName} writes different bytes for the same value, and {typeof(T).GetDisplayName()} has no "
            + $"value equality. Implement IEqualityComparer<{typeof(T).GetDisplayName()}> on the codec, or use UpdateAsync.");
    }

    protected override Exception GetDecodeError(ReadOnlySpan<byte> bytes) =>
        DecodeOrGetError(bytes, out _) ?? new InvalidDataException($"{CodecName} rejected the bytes once and accepted them on a second attempt.");

    private Exception? DecodeOrGetError(ReadOnlySpan<byte> bytes, out T value)
    {
        try
        {
            var isDecoded = codec.TryDecode(bytes, out value!); // the value is not used after a failure
            return isDecoded && (typeof(T).IsValueType || value is not null) ? null : new InvalidDataException($"{CodecName} rejected the bytes.");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            value = default!; // not used after a failure
            return error;
        }
    }
}
