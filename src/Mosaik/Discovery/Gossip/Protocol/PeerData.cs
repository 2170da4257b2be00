namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The data that a peer advertises about itself. It is opaque to the gossip protocol.</summary>
/// <param name="bytes">The encoded data. The instance takes ownership of the array.</param>
internal sealed class PeerData(byte[] bytes) : IEquatable<PeerData>
{
    /// <summary>
    /// The maximum number of bytes stored per peer. <see cref="GetMaxLength"/> returns a lower limit if gossip messages are small.
    /// </summary>
    public const int MaxStoredLength = 1024;

    public ReadOnlySpan<byte> Span => bytes;

    public int Length => bytes.Length;

    /// <summary>
    /// Returns the maximum size of peer data. It leaves 64 bytes for other fields, so that any message about a single peer fits within
    /// <paramref name="maxMessageSize"/>.
    /// </summary>
    public static int GetMaxLength(int maxMessageSize) => Math.Min(MaxStoredLength, maxMessageSize - 64);

    public bool Equals(PeerData? other) => other is not null && bytes.AsSpan().SequenceEqual(other.Span);

    public override bool Equals(object? obj) => Equals(obj as PeerData);

    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(bytes);
        return hash.ToHashCode();
    }

    public override string ToString() => Convert.ToHexStringLower(bytes);
}
