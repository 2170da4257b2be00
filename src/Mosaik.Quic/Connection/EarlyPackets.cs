using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection;

/// <summary>Packets that came before their keys (RFC 9001 §5.7).</summary>
internal sealed class EarlyPackets(ulong maxPacketBytes)
{
    private const int MaxPackets = 8;

    private readonly List<Kept> _kept = [];

    /// <summary>How many wait.</summary>
    public int Count => _kept.Count;

    /// <summary>Keeps a copy; false if there is no room.</summary>
    public bool TryKeep(in IncomingPacket packet)
    {
        if (_kept.Count == MaxPackets || (ulong)packet.Size > maxPacketBytes)
            return false;
        _kept.Add(new Kept(packet.Path, packet.Ecn, packet.Bytes.ToArray(), packet.DatagramLength));
        return true;
    }

    /// <summary>All that wait; those whose keys are still missing can be kept again.</summary>
    public Kept[] TakeAll()
    {
        Kept[] all = [.. _kept];
        _kept.Clear();
        return all;
    }

    /// <summary>One packet, with what was known of its datagram.</summary>
    public readonly record struct Kept(PathAddress Path, Ecn Ecn, byte[] Bytes, int DatagramLength);
}
