using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

/// <summary>Buffers packets that arrive before their keys are available (RFC 9001 §5.7).</summary>
internal sealed class EarlyPacketBuffer(ulong maxPacketBytes)
{
    private const int MaxPackets = 8;

    private readonly List<BufferedPacket> _packets = [];

    public int Count => _packets.Count;

    /// <summary>Buffers a copy. Returns false if the buffer is full or the packet is too large.</summary>
    public bool TryAdd(in IncomingPacket packet)
    {
        if (_packets.Count == MaxPackets || (ulong)packet.Size > maxPacketBytes)
            return false;
        _packets.Add(new BufferedPacket(packet.Path, packet.Ecn, packet.Bytes.ToArray(), packet.DatagramLength));
        return true;
    }

    /// <summary>Removes and returns all packets. The caller may buffer them again if their keys are still missing.</summary>
    public BufferedPacket[] TakeAll()
    {
        BufferedPacket[] packets = [.. _packets];
        _packets.Clear();
        return packets;
    }

    /// <summary>A packet and the metadata of its datagram.</summary>
    public readonly record struct BufferedPacket(PathAddress Path, Ecn Ecn, byte[] Bytes, int DatagramLength);
}
