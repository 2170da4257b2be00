namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The data that a peer advertises about itself. It is opaque to the gossip protocol.</summary>
internal sealed class PeerData : IEquatable<PeerData>
{
    /// <summary>
    /// The maximum number of bytes stored per peer. <see cref="GetMaxLength"/> returns a lower limit if gossip messages are small.
    /// </summary>
    public const int MaxStoredLength = 1024;

    private readonly byte[] _bytes;

    /// <summary>Takes ownership of the array.</summary>
    public PeerData(byte[] bytes) => _bytes = bytes;

    public ReadOnlySpan<byte> Span => _bytes;

    public int Length => _bytes.Length;

    /// <summary>
    /// Returns the maximum size of peer data. It leaves 64 bytes for other fields, so that any message about a single peer fits within
    /// <paramref name="maxMessageSize"/>.
    /// </summary>
    public static int GetMaxLength(int maxMessageSize) => Math.Min(MaxStoredLength, maxMessageSize - 64);

    /// <inheritdoc/>
    public bool Equals(PeerData? other) => other is not null && _bytes.AsSpan().SequenceEqual(other._bytes);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as PeerData);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(_bytes);
        return hash.ToHashCode();
    }

    /// <inheritdoc/>
    public override string ToString() => Convert.ToHexStringLower(_bytes);
}
