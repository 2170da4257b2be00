using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Streams;

/// <summary>The CRYPTO data of one encryption level in both directions: a stream without flow control, FIN or id (RFC 9000 §7.5).</summary>
/// <remarks>
/// To send, call <see cref="Write"/> and <see cref="WriteFrames"/>, then <see cref="OnAcknowledged"/> or <see cref="OnLost"/> for each
/// frame. To receive, call <see cref="OnCrypto"/>, then consume <see cref="Readable"/> with <see cref="Advance"/> until it is empty. At
/// most 64 KiB beyond the read offset are buffered, in at most 1,024 disjoint ranges.
/// </remarks>
internal sealed class CryptoStream : IDisposable
{
    private readonly SendBuffer _send;
    private readonly Reassembler _receive;

    /// <summary>Creates a stream that uses <paramref name="pool"/>, or a private pool if it is null.</summary>
    public CryptoStream(BlockPool? pool = null)
    {
        pool ??= new BlockPool();
        _send = new SendBuffer(pool);
        _receive = new Reassembler(pool);
    }

    /// <summary>The next contiguous block of in-order bytes, or an empty span. More blocks may follow after <see cref="Advance"/>.</summary>
    public ReadOnlySpan<byte> Readable => _receive.First;

    /// <summary>
    /// Whether any received bytes are unread, including out-of-order bytes. TLS must not advance to the next encryption level while this is
    /// true.
    /// </summary>
    public bool HasUnread => _receive.Readable > 0 || _receive.Ranges > 0;

    /// <summary>True when there are bytes to send or to send again.</summary>
    public bool HasPendingFrames => _send.HasLost || _send.Unsent > 0;

    public bool IsAllAcknowledged => _send.Unacknowledged == 0;

    /// <summary>The size of all buffers, in bytes.</summary>
    public int MemoryHeld => _send.MemoryHeld + _receive.MemoryHeld;

    /// <summary>Queues a copy of handshake bytes for sending.</summary>
    public void Write(ReadOnlySpan<byte> data) => _send.Write(data);

    public QuicError? OnCrypto(ulong offset, ReadOnlySpan<byte> data)
    {
        // Compare by subtraction to avoid overflow.
        var limit = _receive.ReadOffset + StreamLimits.CryptoBuffer;
        if (offset > limit || (ulong)data.Length > limit - offset)
            return QuicError.CryptoBufferExceeded;
        return _receive.TryInsert(offset, data) ? null : QuicError.ProtocolViolation;
    }

    /// <summary>Marks bytes of <see cref="Readable"/> as read.</summary>
    public void Advance(int count) => _receive.Advance(count);

    /// <summary>Writes as many CRYPTO frames as fit, and records them in <paramref name="sent"/>.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList sent)
    {
        while (_send.TryGetNext(VarInt.MaxValue, out var range))
        {
            var wanted = (int)Math.Min(range.Length, int.MaxValue);
            var length = FrameWriter.MaxDataLength(writer.Remaining, 1 + VarInt.Length(range.Start), wanted);
            if (length <= 0 || !writer.TryBeginCrypto(range.Start, length, out var data))
                return;
            _send.CopyTo(range.Start, data);
            _send.MarkSent(range.Start, length);
            sent.Add(new SentFrame(SentFrameKind.Crypto, 0, range.Start, length, Fin: false));
        }
    }

    public void OnAcknowledged(in SentFrame frame) => _send.OnAcknowledged(frame.Offset, frame.Length);

    /// <summary>Queues a CRYPTO frame's data for retransmission, after a loss or for a probe packet.</summary>
    public void OnLost(in SentFrame frame) => _send.OnLost(frame.Offset, frame.Length);

    /// <summary>Returns all buffers to the pool when the level's keys are discarded.</summary>
    public void Dispose()
    {
        _send.Clear();
        _receive.Clear();
    }
}
