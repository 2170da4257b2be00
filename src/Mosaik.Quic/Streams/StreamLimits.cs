namespace Mosaik.Quic.Streams;

/// <summary>The limits of the stream layer.</summary>
internal static class StreamLimits
{
    /// <summary>
    /// The default limit on a stream's unsent bytes. Writes block at the limit and resume when half of the bytes have been sent.
    /// </summary>
    public const int DefaultMaxUnsentBytesPerStream = 256 * 1024;

    /// <summary>The default limit on written, unacknowledged bytes across all streams.</summary>
    public const int DefaultMaxUnacknowledgedBytes = 10_000_000;

    /// <summary>The maximum receive window, because positions within a window are 32-bit integers.</summary>
    public const ulong MaxWindow = 1 << 30;

    /// <summary>The maximum number of received CRYPTO bytes that are buffered per encryption level.</summary>
    public const int MaxCryptoBufferBytes = 64 * 1024;

    /// <summary>
    /// The minimum size of a partial STREAM frame. If fewer bytes fit into a packet that already has other frames, the data waits for the
    /// next packet.
    /// </summary>
    public const int MinFragmentSize = 32;

    /// <summary>MAX_STREAMS is sent each time 1/StreamUpdateFraction of the allowed concurrent streams have finished.</summary>
    public const ulong StreamUpdateFraction = 8;
}
