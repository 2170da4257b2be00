namespace Mosaik.Quic.Streams;

/// <summary>The limits of the stream layer.</summary>
internal static class StreamLimits
{
    /// <summary>The default limit on a stream's unsent bytes. Writes block at the limit and resume at half of it.</summary>
    public const int UnsentPerStream = 256 * 1024;

    /// <summary>The default limit on written, unacknowledged bytes across all streams.</summary>
    public const int UnacknowledgedPerConnection = 10_000_000;

    /// <summary>The maximum receive window, because positions within a window are 32-bit integers.</summary>
    public const ulong LargestWindow = 1 << 30;

    /// <summary>CRYPTO bytes that are buffered per level.</summary>
    public const int CryptoBuffer = 64 * 1024;

    /// <summary>Data is not split into a smaller fragment than this unless the packet is empty; it waits for the next packet instead.</summary>
    public const int SmallestFragment = 32;

    /// <summary>MAX_STREAMS is sent when this fraction of the streams allowed has finished.</summary>
    public const ulong StreamUpdateFraction = 8;
}
