using System.Text.Unicode;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>The local CONNECTION_CLOSE frame and its retransmission state while the connection is closing (RFC 9000 §10.2.1).</summary>
/// <param name="info">The reason for closing.</param>
/// <param name="frameType">The frame that caused a transport error.</param>
internal sealed class CloseFrameSender(QuicCloseInfo info, ulong frameType)
{
    /// <summary>Longer reason phrases are truncated, so that the frame always fits in a datagram.</summary>
    private const int MaxReasonLength = 512;

    private readonly byte[] _reason = Truncate(info.Reason);
    private ulong _receivedDatagramCount;
    private ulong _resendThreshold = 1;

    public bool IsPending { get; private set; } = true;

    /// <summary>Schedules the frame again in response to incoming datagrams, with exponential backoff.</summary>
    public void OnDatagramReceived()
    {
        if (++_receivedDatagramCount < _resendThreshold)
            return;
        _resendThreshold *= 2;
        IsPending = true;
    }

    /// <summary>Returns and clears <see cref="IsPending"/>.</summary>
    public bool TryClearPending()
    {
        var wasPending = IsPending;
        IsPending = false;
        return wasPending;
    }

    /// <summary>
    /// Writes the frame. Below the 1-RTT level, an application close becomes APPLICATION_ERROR without a reason phrase, because the peer
    /// may not be authenticated yet (RFC 9000 §10.2.3).
    /// </summary>
    public bool TryWrite(EncryptionLevel level, ref FrameWriter writer)
    {
        if (info.Kind != QuicCloseKind.Application)
            return writer.TryWriteConnectionClose(info.Code, frameType, _reason);
        return level == EncryptionLevel.OneRtt
            ? writer.TryWriteApplicationClose(info.Code, _reason)
            : writer.TryWriteConnectionClose((ulong)QuicError.ApplicationError, 0, default);
    }

    private static byte[] Truncate(string reason)
    {
        Span<byte> utf8 = stackalloc byte[MaxReasonLength];
        // Truncates at a character boundary.
        _ = Utf8.FromUtf16(reason, utf8, out _, out var written);
        return utf8[..written].ToArray();
    }
}
