using Mosaik.Postcard;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// The state of one compare-exchange call. Replicas compare bytes, but equal values can have different bytes if another application version
/// wrote them or the codec is not canonical. The calling node therefore compares the decoded values itself. If they are equal, it sends the
/// stored bytes as the expected value.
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

    /// <summary>The expected bytes for the next attempt, or null if the value is expected to be absent.</summary>
    public byte[]? Expected { get; private set; }

    /// <summary>The new bytes for the next attempt, or null to remove the value.</summary>
    public byte[]? Replacement { get; private set; }

    /// <summary>Sets <see cref="Expected"/> to the stored bytes, if they are a different encoding of the expected value.</summary>
    /// <param name="stored">The bytes stored on this node, or null if there is no value.</param>
    /// <returns>True if <see cref="Expected"/> has changed, so that another attempt may succeed.</returns>
    public bool TryExpectStoredBytes(byte[]? stored)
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
