using Mosaik.Postcard;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// One call of compare-exchange. Replicas compare bytes, but the stored bytes may come from another release or from a codec that is not
/// canonical. The caller's node therefore compares the values, and sends the stored bytes as the expected ones.
/// </summary>
internal sealed class ValueExchange<T>
{
    private readonly ValueCodec<T> _values;
    private readonly byte[]? _expected;
    private readonly byte[]? _replacement;

    /// <summary>Encodes the arguments of the call. A null reference means no value.</summary>
    public ValueExchange(ValueCodec<T> values, Optional<T> expected, Optional<T> replacement)
    {
        _values = values;
        Expected = _expected = Encode(expected);
        Replacement = _replacement = Encode(replacement);
    }

    /// <summary>The expected bytes of the next attempt; null = no value.</summary>
    public byte[]? Expected { get; private set; }

    /// <summary>The new bytes of the next attempt; null = no value.</summary>
    public byte[]? Replacement { get; private set; }

    /// <summary>Prepares an attempt against the stored bytes, if they hold the expected value and were not the target of the last attempt.</summary>
    /// <param name="stored">The bytes on this node; null = no value.</param>
    /// <returns>Whether there is a new attempt to make.</returns>
    public bool TryTarget(byte[]? stored)
    {
        if (stored is null || _expected is null || stored.AsSpan().SequenceEqual(Expected) || !_values.IsEquivalent(stored, _expected))
            return false;
        Expected = stored;
        Replacement = _replacement is null ? null : _values.KeepUnknownMembers(stored, _replacement);
        return true;
    }

    private byte[]? Encode(Optional<T> value) =>
        value.HasValue && (typeof(T).IsValueType || value.Value is not null) ? _values.Encode(value.Value!) : null; // a nullable struct may be null
}
