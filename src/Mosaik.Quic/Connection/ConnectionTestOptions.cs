namespace Mosaik.Quic.Connection;

/// <summary>
/// Test options that enable valid but unusual behavior, to exercise rare code paths in the peer. They imitate noq, the QUIC stack of the
/// Rust library iroh. All options are off by default.
/// </summary>
internal sealed record ConnectionTestOptions
{
    public static ConnectionTestOptions None { get; } = new();

    /// <summary>The number of 1-RTT packets after which the keys are updated. If 0, keys are updated only at the AEAD usage limit.</summary>
    public ulong KeyUpdateAfterPackets { get; init; }

    /// <summary>The maximum frame bytes per Initial packet before padding, to split a ClientHello; 0 = no limit.</summary>
    public int MaxInitialFrameBytes { get; init; }

    /// <summary>
    /// Sizes of PING + PADDING datagrams sent once the handshake is confirmed, like the MTU probes of noq.
    /// </summary>
    public IReadOnlyList<int> MtuProbeSizes { get; init; } = [];

    /// <summary>
    /// Rewrites the encoded transport parameters, for example to reorder them or add GREASE values. Null leaves them unchanged.
    /// </summary>
    public Func<byte[], byte[]>? RewriteTransportParameters { get; init; }

    /// <summary>A fixed X25519 private key, for replaying recorded handshakes.</summary>
    public ReadOnlyMemory<byte> FixedX25519PrivateKey { get; init; }

    /// <summary>The destination id of a client's first Initial packet. If empty, 20 random bytes are used.</summary>
    public ReadOnlyMemory<byte> OriginalDestination { get; init; }

    public bool OmitServerName { get; init; }
}
