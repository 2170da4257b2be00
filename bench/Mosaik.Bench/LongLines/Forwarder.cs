using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;

namespace Mosaik.Bench.LongLines;

/// <summary>Forwards each packet of a <see cref="Tunnel"/> through the <see cref="Line"/> that is registered for the receiver's port.</summary>
/// <remarks>
/// Both ends of a transfer bind to <see cref="Here"/> and send to <see cref="There"/>. The forwarder swaps each packet's source and
/// destination addresses, which keeps its checksums valid, so each end sees the other at <see cref="There"/>.
/// </remarks>
internal sealed class Forwarder(Tunnel tunnel, IReadOnlyDictionary<int, Line> lines)
{
    public static readonly IPAddress Here = IPAddress.Parse("10.77.0.1");
    public static readonly IPAddress There = IPAddress.Parse("10.77.0.2");

    private const int LargestPacket = 2048;
    private const byte PlainIpv4 = 0x45;
    private static readonly TimeSpan Late = TimeSpan.FromMilliseconds(5);

    private readonly PriorityQueue<(byte[] Bytes, int Length), (TimeSpan At, long Number)> _underWay = new();
    private long _read;
    private long _written;
    private long _late;

    /// <summary>The fraction of packets forwarded more than 5 ms late. A busy machine adds delay that distorts the emulation.</summary>
    public double LateShare => (double)_late / Math.Max(1, _written);

    public void Run(CancellationToken stop)
    {
        var clock = Stopwatch.StartNew();
        var buffer = ArrayPool<byte>.Shared.Rent(LargestPacket);
        while (!stop.IsCancellationRequested)
        {
            while (tunnel.Read(buffer) is > 0 and var length)
            {
                if (Route(clock.Elapsed, buffer.AsSpan(0, length)) is not { } arrival)
                    continue;
                _underWay.Enqueue((buffer, length), (arrival, _read++));
                buffer = ArrayPool<byte>.Shared.Rent(LargestPacket);
            }

            for (var now = clock.Elapsed; _underWay.TryPeek(out var packet, out var due) && due.At <= now; _written++)
            {
                _underWay.Dequeue();
                tunnel.Write(packet.Bytes.AsSpan(0, packet.Length));
                ArrayPool<byte>.Shared.Return(packet.Bytes);
                _late += now - due.At > Late ? 1 : 0;
            }

            Thread.Sleep(1);    // precise enough for 20 ms round trips, and much cheaper than waking for each packet
        }
    }

    private TimeSpan? Route(TimeSpan now, Span<byte> packet)
    {
        if (packet.Length < 24 || packet[0] != PlainIpv4)
            return null;
        var isToReceiver = lines.TryGetValue(BinaryPrimitives.ReadUInt16BigEndian(packet[22..]), out var line);
        if (!isToReceiver && !lines.TryGetValue(BinaryPrimitives.ReadUInt16BigEndian(packet[20..]), out line))
            return null;
        for (var i = 12; i < 16; i++)
            (packet[i], packet[i + 4]) = (packet[i + 4], packet[i]);
        return line!.Carry(now, packet.Length, isToReceiver);   // one of the lookups succeeded
    }
}
