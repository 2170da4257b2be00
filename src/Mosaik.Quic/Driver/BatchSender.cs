using Microsoft.Extensions.Logging;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Driver;

/// <summary>Polls the connections for datagrams and writes them to the sockets. The caller must hold the <see cref="DriverLock"/>.</summary>
/// <param name="core">The connections.</param>
/// <param name="sockets">The sockets.</param>
/// <param name="isKeyLogging">
/// Whether TLS key logging is enabled. If so, segmentation offload is not used, because a packet capture shows a segmented send as one
/// large packet that tools cannot decrypt.
/// </param>
/// <param name="logger">The log.</param>
internal sealed class BatchSender(QuicEndpointCore core, EndpointSockets sockets, bool isKeyLogging, ILogger logger)
{
    /// <summary>The minimum interval between warnings about a path MTU that is too small.</summary>
    private static readonly TimeSpan MtuWarningInterval = TimeSpan.FromSeconds(10);

    private readonly byte[] _buffer = GC.AllocateUninitializedArray<byte>(ushort.MaxValue, pinned: true);
    private Transmit _blockedBatch;
    private int _blockedOffset;
    private bool _isBlocked;
    private TimeSpan _retryAt;
    private TimeSpan _nextMtuWarningAt;

    /// <summary>When to retry a blocked batch; <see cref="TimeSpan.MaxValue"/> if there is none.</summary>
    public TimeSpan RetryAt => _isBlocked ? _retryAt : TimeSpan.MaxValue;

    public BatchSendResult Send(TimeSpan now, int maxBatches)
    {
        if (_isBlocked)
        {
            if (now < _retryAt)
                return BatchSendResult.WouldBlock;
            _isBlocked = false;
            if (!TrySend(now, _blockedBatch, _blockedOffset))
                return BatchSendResult.WouldBlock;
        }

        for (var i = 0; i < maxBatches; i++)
        {
            if (!core.PollTransmit(now, _buffer, out var transmit))
                return BatchSendResult.Completed;
            if (!TrySend(now, transmit, offset: 0))
                return BatchSendResult.WouldBlock;
        }

        return BatchSendResult.LimitReached;
    }

    /// <summary>Sends one batch in as few calls as the socket allows. Returns false if it must be retried.</summary>
    private bool TrySend(TimeSpan now, in Transmit transmit, int offset)
    {
        if (sockets.FindSocket(transmit.Path) is not { } socket)
            return true; // drop the batch: the connection's dedicated socket is closed, or the socket is being replaced
        while (offset < transmit.Length)
        {
            var maxSegments = isKeyLogging ? 1 : Math.Max(1, socket.MaxSegments);
            var length = Math.Min(transmit.Length - offset, maxSegments * transmit.SegmentSize);
            var datagrams = new OutgoingDatagrams(
                _buffer.AsSpan(offset, length), transmit.SegmentSize, transmit.Path.Remote, transmit.Ecn)
            {
                LocalAddress = transmit.Path.Local,
            };
            switch (socket.Send(datagrams))
            {
                case DatagramSendResult.WouldBlock:
                    _blockedBatch = transmit;
                    _blockedOffset = offset;
                    _isBlocked = true;
                    _retryAt = now + SendSchedulingPolicy.SendRetryDelay;
                    return false;
                case DatagramSendResult.TooLarge:
                    var canReduceSize = core.OnDatagramsTooLarge(now, transmit.SegmentSize);
                    if (canReduceSize || now < _nextMtuWarningAt)
                        break;
                    // The datagrams already have the minimum size (RFC 9000 §14), so there is no fallback.
                    Log.DatagramTooLarge(logger, transmit.Path.Remote, transmit.SegmentSize);
                    _nextMtuWarningAt = now + MtuWarningInterval;
                    break;
            }

            offset += length;
        }

        return true;
    }
}
