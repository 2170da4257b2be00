using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Streams;

/// <summary>The CRYPTO data of one encryption level in both directions: a stream without flow control, FIN or id (RFC 9000 §7.5).</summary>
/// <remarks>
/// To send, call <see cref="Write"/> and <see cref="WriteFrames"/>, then <see cref="OnAcknowledged"/> or <see cref="OnLost"/> for each
/// frame. To receive, call <see cref="OnCrypto"/>, then consume <see cref="ReadableSpan"/> with <see cref="Advance"/> until it is empty. At
/// most 64 KiB beyond the read offset are buffered, in at most 1,024 disjoint ranges.
/// </remarks>
internal sealed class CryptoStream(BlockPool pool) : IDisposable
{
    private readonly SendBuffer _sendBuffer = new(pool);
    private readonly Reassembler _reassembler = new(pool);

    /// <summary>The next contiguous block of in-order bytes, or an empty span. More blocks may follow after <see cref="Advance"/>.</summary>
    public ReadOnlySpan<byte> ReadableSpan => _reassembler.FirstSpan;

    /// <summary>
    /// Whether any received bytes are unread, including out-of-order bytes. TLS must not advance to the next encryption level while this is
    /// true.
    /// </summary>
    public bool HasUnreadData => _reassembler.ReadableBytes > 0 || _reassembler.RangeCount > 0;

    /// <summary>True when there are bytes to send or to send again.</summary>
    public bool HasPendingFrames => _sendBuffer.HasLostData || _sendBuffer.UnsentBytes > 0;

    public bool IsAllAcknowledged => _sendBuffer.UnacknowledgedBytes == 0;

    public int AllocatedBytes => _sendBuffer.AllocatedBytes + _reassembler.AllocatedBytes;

    /// <summary>Queues a copy of handshake bytes for sending.</summary>
    public void Write(ReadOnlySpan<byte> data) => _sendBuffer.Write(data);

    public QuicError? OnCrypto(ulong offset, ReadOnlySpan<byte> data)
    {
        // Compare by subtraction to avoid overflow.
        var limit = _reassembler.ReadOffset + StreamLimits.MaxCryptoBufferBytes;
        if (offset > limit || (ulong)data.Length > limit - offset)
            return QuicError.CryptoBufferExceeded;
        return _reassembler.TryInsert(offset, data) ? null : QuicError.ProtocolViolation;
    }

    /// <summary>Marks bytes of <see cref="ReadableSpan"/> as read.</summary>
    public void Advance(int count) => _reassembler.Advance(count);

    /// <summary>Writes as many CRYPTO frames as fit, and records them in <paramref name="sentFrames"/>.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sentFrames)
    {
        while (_sendBuffer.TryGetNextRange(VarInt.MaxValue, out var range))
        {
            var desiredLength = (int)Math.Min(range.Length, int.MaxValue);
            var typeAndOffsetLength = 1 + VarInt.GetLength(range.Start);
            var length = FrameWriter.GetMaxDataLength(writer.RemainingBytes, typeAndOffsetLength, desiredLength);
            if (length <= 0 || !writer.TryBeginCrypto(range.Start, length, out var data))
                return;
            _sendBuffer.CopyTo(range.Start, data);
            _sendBuffer.MarkSent(range.Start, length);
            sentFrames.Add(new SentFrame(SentFrameKind.Crypto, 0, range.Start, length, Fin: false));
        }
    }

    public void OnAcknowledged(in SentFrame frame) => _sendBuffer.OnAcknowledged(frame.Offset, frame.Length);

    /// <summary>Queues a CRYPTO frame's data for retransmission, after a loss or for a probe packet.</summary>
    public void OnLost(in SentFrame frame) => _sendBuffer.OnLost(frame.Offset, frame.Length);

    /// <summary>Returns all buffers to the pool when the level's keys are discarded.</summary>
    public void Dispose()
    {
        _sendBuffer.Clear();
        _reassembler.Clear();
    }
}
