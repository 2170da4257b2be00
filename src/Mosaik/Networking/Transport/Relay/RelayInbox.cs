using System.Buffers;
using System.Net;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>Delivers relayed datagrams to QUIC as if its first socket had received them.</summary>
/// <remarks>
/// Relay connections and UDP sockets deliver datagrams on different threads. QUIC handles this in the same way as multiple sockets: if
/// another delivery is in progress, the datagrams are queued.
/// </remarks>
internal sealed class RelayInbox
{
    private readonly Lock _lock = new();
    private IDatagramReceiver[] _receivers = [];

    public void Add(IDatagramReceiver receiver)
    {
        lock (_lock)
            Volatile.Write(ref _receivers, [.. _receivers, receiver]);
    }

    public void Remove(IDatagramReceiver receiver)
    {
        lock (_lock)
            Volatile.Write(ref _receivers, [.. _receivers.Where(r => !ReferenceEquals(r, receiver))]);
    }

    /// <summary>Delivers datagrams, or drops them if no socket is open.</summary>
    public void Deliver(IPEndPoint source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
    {
        if (Volatile.Read(ref _receivers) is not [var receiver, ..])
            return;
        var buffer = ArrayPool<byte>.Shared.Rent(datagrams.Length);
        datagrams.CopyTo(buffer);
        receiver.OnReceived(new PooledRelayDatagrams(buffer)
        {
            Length = datagrams.Length,
            SegmentSize = segmentSize,
            Remote = source,
            Ecn = ecn,
        });
        receiver.OnDrained();
    }

    private sealed class PooledRelayDatagrams(byte[] buffer) : ReceivedDatagrams(buffer)
    {
        public override void Release() => ArrayPool<byte>.Shared.Return(Buffer);
    }
}
