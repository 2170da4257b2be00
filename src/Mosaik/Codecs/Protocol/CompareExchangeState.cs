using Mosaik.Postcard;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// The state of one compare-exchange call. Replicas compare bytes, but equal values can have different bytes if another application version
/// wrote them or the codec is not canonical. The calling node therefore compares the decoded values itself. If they are equal, it sends the
/// stored bytes as the expected value.
/// </summary>
internal sealed class CompareExchangeState<T>
{
    private readonly ValueCodec<T> _codec;
    private readonly byte[]? _originalExpectedBytes;
    private readonly byte[]? _originalReplacementBytes;

    /// <summary>Encodes the arguments of the call. A null reference means no value.</summary>
    public CompareExchangeState(ValueCodec<T> codec, Optional<T> expected, Optional<T> replacement, int maxBytes = int.MaxValue)
    {
        _codec = codec;
        ExpectedBytes = _originalExpectedBytes = Encode(expected, maxBytes);
        ReplacementBytes = _originalReplacementBytes = Encode(replacement, maxBytes);
    }

    /// <summary>The expected bytes for the next attempt, or null if the value is expected to be absent.</summary>
    public byte[]? ExpectedBytes { get; private set; }

    /// <summary>The new bytes for the next attempt, or null to remove the value.</summary>
    public byte[]? ReplacementBytes { get; private set; }

    /// <summary>Sets <see cref="ExpectedBytes"/> to the stored bytes, if they are a different encoding of the expected value.</summary>
    /// <param name="storedBytes">The bytes stored on this node, or null if there is no value.</param>
    /// <returns>True if <see cref="ExpectedBytes"/> has changed, so that another attempt may succeed.</returns>
    public bool TryExpectStoredBytes(byte[]? storedBytes)
    {
        if (storedBytes is null || _originalExpectedBytes is null
            || storedBytes.AsSpan().SequenceEqual(ExpectedBytes)
            || !_codec.IsEquivalent(storedBytes, _originalExpectedBytes))
            return false;
        ExpectedBytes = storedBytes;

        // The stored value may have fields that only another application version knows. Carry them over to the replacement.
        ReplacementBytes = _originalReplacementBytes is null ? null : _codec.PreserveUnknownMembers(storedBytes, _originalReplacementBytes);
        return true;
    }

    private byte[]? Encode(Optional<T> value, int maxBytes) =>
        value.HasValue && (typeof(T).IsValueType || value.Value is not null) ? _codec.Encode(value.Value!, maxBytes) : null; // a nullable struct may be null
}
