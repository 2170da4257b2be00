using System.Net.Sockets;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>The logic of UDP segmentation offload (GSO), separated from the system calls so that every error path can be tested.</summary>
/// <remarks>
/// Not thread-safe. The segment size is a socket option, which is updated only when the size changes. The option is cleared (set to 0)
/// before sending a single datagram that exceeds the segment size, because the kernel would silently split that datagram. While the option
/// is set, the kernel may also reject smaller datagrams if the route (a VPN, for example) does not support segmentation or the segment
/// size.
/// </remarks>
internal abstract class SegmentedSender
{
    public const int MaxSegmentsPerCall = 32;

    public const int MaxBytesPerCall = 60_000;

    /// <summary>
    /// Segmentation is disabled after this many rejected batches, unless a batch has succeeded before. One success shows that the socket
    /// supports segmentation, so later rejections must be specific to a route.
    /// </summary>
    public const int MaxRejections = 64;

    private int _currentSegmentSize;
    private bool _hasSucceeded;
    private int _rejectionCount;

    protected SegmentedSender(bool supportsSegmentation) => MaxSegments = supportsSegmentation ? MaxSegmentsPerCall : 1;

    /// <summary>The current limit of datagrams per call; 1 if segmentation is disabled.</summary>
    public int MaxSegments { get; private set; }

    /// <summary>The number of datagrams that were sent individually because the OS rejected their batch.</summary>
    public long SegmentationFallbacks { get; private set; }

    /// <summary>Sends datagrams of <paramref name="segmentSize"/> bytes each. The last datagram may be shorter.</summary>
    /// <remarks>
    /// If the socket blocks partway through a batch, the result is still Sent and the remainder counts as packet loss. Callers avoid this
    /// by passing at most <see cref="MaxSegments"/> datagrams.
    /// </remarks>
    public DatagramSendResult Send(ReadOnlySpan<byte> payload, int segmentSize)
    {
        var totalSent = 0;
        while (totalSent < payload.Length)
        {
            var limit = Math.Max(1, Math.Min(MaxSegments, MaxBytesPerCall / segmentSize)) * segmentSize;
            var part = Math.Min(payload.Length - totalSent, limit);
            var result = SendBatch(payload.Slice(totalSent, part), segmentSize, out var bytesSent);
            totalSent += bytesSent;
            if (result == DatagramSendResult.WouldBlock && totalSent > 0)
                return DatagramSendResult.Sent;
            if (result != DatagramSendResult.Sent)
                return result;
        }
        return DatagramSendResult.Sent;
    }

    /// <summary>Makes one system call. Must not throw.</summary>
    protected abstract SocketError SendRaw(ReadOnlySpan<byte> payload);

    /// <summary>Sets the socket's segment size. Returns false if the OS rejects the size.</summary>
    protected abstract bool TrySetSegmentSize(int size);

    protected abstract void OnSegmentationDisabled(SocketError error);

    private DatagramSendResult SendBatch(ReadOnlySpan<byte> part, int segmentSize, out int bytesSent)
    {
        if (part.Length <= segmentSize)
            return ToResult(SendSingle(part), part.Length, out bytesSent);

        if (_currentSegmentSize != segmentSize && !TryChangeSegmentSize(segmentSize))
        {
            DisableSegmentation(SocketError.ProtocolOption);
            return SendOneByOne(part, segmentSize, out bytesSent);
        }

        var error = SendRaw(part);
        if (!IsSegmentationError(error))
        {
            _hasSucceeded |= error == SocketError.Success;
            return ToResult(error, part.Length, out bytesSent);
        }
        if (!_hasSucceeded && ++_rejectionCount == MaxRejections)
            DisableSegmentation(error);
        return SendOneByOne(part, segmentSize, out bytesSent);
    }

    private SocketError SendSingle(ReadOnlySpan<byte> datagram)
    {
        if (_currentSegmentSize != 0 && datagram.Length > _currentSegmentSize)
            TryChangeSegmentSize(0);
        var error = SendRaw(datagram);
        var mayBeSizeError = IsSegmentationError(error) || error == SocketError.MessageSize;
        if (!mayBeSizeError || _currentSegmentSize == 0)
            return error;
        // The route may have rejected the segment size option instead of the datagram. Retry once without the option.
        return TryChangeSegmentSize(0) ? SendRaw(datagram) : error;
    }

    private DatagramSendResult SendOneByOne(ReadOnlySpan<byte> part, int segmentSize, out int bytesSent)
    {
        bytesSent = 0;
        // If clearing the size fails, SendSingle retries before each datagram that the kernel would split.
        if (_currentSegmentSize != 0)
            TryChangeSegmentSize(0);
        var result = DatagramSendResult.Sent;
        while (bytesSent < part.Length && result == DatagramSendResult.Sent)
        {
            var length = Math.Min(segmentSize, part.Length - bytesSent);
            result = ToResult(SendSingle(part.Slice(bytesSent, length)), length, out var datagramBytesSent);
            SegmentationFallbacks++;
            bytesSent += datagramBytesSent;
        }
        return result;
    }

    private bool TryChangeSegmentSize(int size)
    {
        if (!TrySetSegmentSize(size))
            return false;
        _currentSegmentSize = size;
        return true;
    }

    private void DisableSegmentation(SocketError error)
    {
        MaxSegments = 1;
        OnSegmentationDisabled(error);
    }

    /// <summary>
    /// Whether an error may mean that segmentation is unsupported. This includes EIO, which .NET reports as the generic
    /// <see cref="SocketError.SocketError"/>.
    /// </summary>
    private static bool IsSegmentationError(SocketError error) =>
        error is SocketError.SocketError or SocketError.InvalidArgument or SocketError.OperationNotSupported
            or SocketError.ProtocolOption;

    private static DatagramSendResult ToResult(SocketError error, int length, out int bytesSent)
    {
        var result = error switch
        {
            SocketError.Success => DatagramSendResult.Sent,
            SocketError.WouldBlock or SocketError.TryAgain or SocketError.IOPending or SocketError.TimedOut
                or SocketError.NoBufferSpaceAvailable => DatagramSendResult.WouldBlock,
            SocketError.MessageSize => DatagramSendResult.TooLarge,
            _ => DatagramSendResult.Unreachable,
        };
        bytesSent = result == DatagramSendResult.WouldBlock ? 0 : length;
        return result;
    }
}
