namespace Mosaik.Quic.Connection;

/// <summary>
/// Test options that enable valid but unusual behavior, like that of noq (iroh's QUIC stack), to exercise rare code paths in the peer. All
/// are off by default.
/// </summary>
internal sealed record ConnectionKnobs
{
    public static ConnectionKnobs None { get; } = new();

    /// <summary>Start a key update after this many 1-RTT packets per key; 0 = only at the AEAD limit.</summary>
    public ulong KeyUpdateAfterPackets { get; init; }

    /// <summary>The maximum frame bytes per Initial packet before padding, to split a ClientHello; 0 = no limit.</summary>
    public int MaxInitialFrameBytes { get; init; }

    /// <summary>
    /// Sizes of PING + PADDING datagrams sent once the handshake is confirmed, like the MTU probes of noq.
    /// </summary>
    public IReadOnlyList<int> MtuProbes { get; init; } = [];

    /// <summary>Rewrites the encoded transport parameters (order, grease); null = as encoded.</summary>
    public Func<byte[], byte[]>? TransportParameters { get; init; }

    /// <summary>A fixed X25519 private key, for replaying recorded handshakes.</summary>
    public ReadOnlyMemory<byte> FixedX25519PrivateKey { get; init; }

    /// <summary>Use this destination id for the first Initial of a client instead of 20 random bytes.</summary>
    public ReadOnlyMemory<byte> OriginalDestination { get; init; }

    /// <summary>Leave out SNI.</summary>
    public bool OmitServerName { get; init; }
}
