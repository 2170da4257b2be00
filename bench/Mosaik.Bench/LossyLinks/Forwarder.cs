using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;

namespace Mosaik.Bench.LossyLinks;

/// <summary>Forwards each packet of a <see cref="TunDevice"/> through the <see cref="EmulatedLink"/> that is registered for the receiver's port.</summary>
/// <remarks>
/// Both ends of a transfer bind to <see cref="LocalAddress"/> and send to <see cref="RemoteAddress"/>. The forwarder swaps each packet's source and
/// destination addresses, which keeps its checksums valid, so each end sees the other at <see cref="RemoteAddress"/>.
/// </remarks>
internal sealed class Forwarder(TunDevice tunnel, IReadOnlyDictionary<int, EmulatedLink> links)
{
    public static readonly IPAddress LocalAddress = IPAddress.Parse("10.77.0.1");
    public static readonly IPAddress RemoteAddress = IPAddress.Parse("10.77.0.2");

    private const int MaxPacketSize = 2048;
    private const byte Ipv4WithoutOptions = 0x45;
    private static readonly TimeSpan LateThreshold = TimeSpan.FromMilliseconds(5);

    private readonly PriorityQueue<(byte[] Bytes, int Length), (TimeSpan At, long Number)> _inFlight = new();
    private long _read;
    private long _written;
    private long _lateCount;

    /// <summary>The fraction of packets forwarded more than 5 ms late. A busy machine adds delay that distorts the emulation.</summary>
    public double LateFraction => (double)_lateCount / Math.Max(1, _written);

    public void Run(CancellationToken stop)
    {
        var clock = Stopwatch.StartNew();
        var buffer = ArrayPool<byte>.Shared.Rent(MaxPacketSize);
        while (!stop.IsCancellationRequested)
        {
            while (tunnel.Read(buffer) is > 0 and var length)
            {
                if (Route(clock.Elapsed, buffer.AsSpan(0, length)) is not { } arrival)
                    continue;
                _inFlight.Enqueue((buffer, length), (arrival, _read++));
                buffer = ArrayPool<byte>.Shared.Rent(MaxPacketSize);
            }

            for (var now = clock.Elapsed; _inFlight.TryPeek(out var packet, out var due) && due.At <= now; _written++)
            {
                _inFlight.Dequeue();
                tunnel.Write(packet.Bytes.AsSpan(0, packet.Length));
                ArrayPool<byte>.Shared.Return(packet.Bytes);
                _lateCount += now - due.At > LateThreshold ? 1 : 0;
            }

            Thread.Sleep(1);    // precise enough for 20 ms round trips, and much cheaper than waking for each packet
        }
    }

    private TimeSpan? Route(TimeSpan now, Span<byte> packet)
    {
        if (packet.Length < 24 || packet[0] != Ipv4WithoutOptions)
            return null;
        var isToReceiver = links.TryGetValue(BinaryPrimitives.ReadUInt16BigEndian(packet[22..]), out var link);
        if (!isToReceiver && !links.TryGetValue(BinaryPrimitives.ReadUInt16BigEndian(packet[20..]), out link))
            return null;
        for (var i = 12; i < 16; i++)
            (packet[i], packet[i + 4]) = (packet[i + 4], packet[i]);
        return link!.Transmit(now, packet.Length, isToReceiver);   // one of the lookups succeeded
    }
}
