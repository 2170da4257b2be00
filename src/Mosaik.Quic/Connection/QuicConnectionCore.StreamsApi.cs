using System.Diagnostics.CodeAnalysis;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Connection;

// What the handles above do with streams and datagrams. Every call may make output or events due; the owner is told.
internal sealed partial class QuicConnectionCore
{
    /// <summary>By so much the endpoint may believe that more is unread than is.</summary>
    private const int MaxStaleBytes = 1024;

    /// <summary>True while streams may be opened and written.</summary>
    public bool IsOpen => State == ConnectionState.Open;

    /// <summary>Bytes received and not yet read.</summary>
    public ulong BufferedReceiveBytes => _streams.BufferedReceiveBytes;

    /// <summary>Bytes written and not yet acknowledged.</summary>
    public ulong UnacknowledgedBytes => _streams.UnacknowledgedBytes;

    /// <summary>
    /// Opens a stream; false when the connection is not open or the peer allows no more of the kind now.
    /// </summary>
    public bool TryOpenStream(bool bidirectional, out StreamId id)
    {
        if (!IsOpen)
        {
            id = default;
            return false;
        }
        var opened = _streams.TryOpen(bidirectional, out id);
        Touch();
        Check();
        return opened;
    }

    /// <summary>See <see cref="StreamSet.Write"/>; nothing is taken once the connection has ended.</summary>
    public StreamResult Write(ulong id, ReadOnlySpan<byte> data)
    {
        if (!IsOpen)
            return new StreamResult(StreamStatus.ConnectionEnded);
        var result = _streams.Write(id, data);
        if (!data.IsEmpty)
            Touch();
        Check();
        return result;
    }

    /// <inheritdoc cref="StreamSet.SendingHalf"/>
    public SendStream? SendingHalf(ulong id) => _streams.SendingHalf(id);

    /// <summary>Ends the sending half with FIN.</summary>
    public void Finish(ulong id)
    {
        if (!IsOpen)
            return;
        _streams.Finish(id);
        Touch();
        Check();
    }

    /// <summary>Ends the sending half with RESET_STREAM.</summary>
    public void Reset(ulong id, ulong code)
    {
        if (!IsOpen)
            return;
        _streams.Reset(id, code);
        Touch();
        Check();
    }

    /// <summary>Lets the peer have more streams at a time.</summary>
    public void AllowStreams(bool bidirectional, ulong count)
    {
        if (!IsOpen)
            return;
        _streams.Allow(bidirectional, count);
        Touch();
    }

    /// <summary>Asks the peer to stop sending.</summary>
    public void StopSending(ulong id, ulong code)
    {
        if (!IsOpen)
            return;
        _streams.StopSending(id, code);
        Touch();
        Check();
    }

    /// <summary>See <see cref="StreamSet.Read"/>; what has arrived can be read after the connection has ended, too.</summary>
    public StreamResult Read(ulong id, Span<byte> destination)
    {
        var result = _streams.Read(id, destination);
        // A read of little, or of nothing, leaves nothing to do. Saying otherwise would cost a turn for every datum.
        if (IsOpen && (result.Status != StreamStatus.Open || _streams.HasPendingFrames || Hooks.BufferedBytes > MaxStaleBytes))
            Touch();
        Check();
        return result;
    }

    /// <summary>
    /// True when everything written to the stream is acknowledged; otherwise one AllAcknowledged event follows.
    /// </summary>
    public bool NotifyWhenAcknowledged(ulong id) => State != ConnectionState.Drained && _streams.NotifyWhenAcknowledged(id);

    /// <summary>The next event, in the order in which things happened.</summary>
    public bool TryPollEvent(out ConnectionEvent e) => _events.TryPoll(out e);

    /// <summary>
    /// Exports keying material (RFC 8446 §7.5); false before the handshake is complete. Works after the close, too.
    /// </summary>
    public bool ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output) =>
        _handshake.ExportKeyingMaterial(label, context, output);

    /// <summary>Stops or resumes raising our receive windows.</summary>
    public void SetWindowsFrozen(bool frozen) => _streams.WindowsFrozen = frozen;

    /// <summary>Bytes of the largest datagram that can be sent now; 0 unless both ends want datagrams.</summary>
    public int MaxDatagramLength => _datagrams?.MaxLength ?? 0;

    /// <summary>See <see cref="DatagramExchange.Dropped"/>.</summary>
    public long DroppedDatagrams => _datagrams?.Dropped ?? 0;

    /// <summary>Queues a datagram; false if it is too long for now, or the connection has ended.</summary>
    public bool TrySendDatagram(ReadOnlySpan<byte> datagram)
    {
        if (!IsOpen || _datagrams is null || !_datagrams.TrySend(datagram))
            return false;
        Touch();
        return true;
    }

    /// <summary>Takes the oldest datagram received; also after the end.</summary>
    public bool TryReadDatagram([NotNullWhen(true)] out byte[]? datagram)
    {
        datagram = null;
        return _datagrams is not null && _datagrams.TryRead(out datagram);
    }
}
