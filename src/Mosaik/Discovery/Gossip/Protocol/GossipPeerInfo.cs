using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Describes a peer in a gossip membership message: the peer's id and, if known, its encoded addresses.</summary>
internal readonly record struct GossipPeerInfo(PeerId Id, PeerData? Data)
{
    /// <summary>The minimum encoded size in bytes.</summary>
    public const int MinimumSize = PeerId.Length + 1;

    /// <summary>The maximum number of peers accepted from one message. The rest are skipped.</summary>
    public const int MaxPerMessage = 32;

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteRaw(Id.AsSpan());
        WriteData(ref writer, Data);
    }

    public static GossipPeerInfo Read(ref PostcardReader reader) => new(ReadId(ref reader), ReadData(ref reader));

    public static void WriteList(ref PostcardWriter writer, IReadOnlyList<GossipPeerInfo> peers)
    {
        writer.WriteCount(peers.Count);
        foreach (var peer in peers)
            peer.Write(ref writer);
    }

    /// <summary>
    /// Reads a list of peers. Peers beyond <see cref="MaxPerMessage"/> are skipped without validating their ids, because public key
    /// validation is expensive.
    /// </summary>
    public static GossipPeerInfo[] ReadList(ref PostcardReader reader)
    {
        var count = reader.ReadCount(int.MaxValue, MinimumSize);
        var peers = new GossipPeerInfo[Math.Min(count, MaxPerMessage)];
        for (var i = 0; i < count && reader.IsValid(); i++)
        {
            if (i < peers.Length)
                peers[i] = Read(ref reader);
            else if (reader.TryReadRaw(PeerId.Length, out _) && reader.ReadBool())
                _ = reader.ReadBytes();
        }

        return peers;
    }

    public static PeerId ReadId(ref PostcardReader reader) =>
        reader.TryReadRaw(PeerId.Length, out var raw) && reader.Require(PeerId.TryFromRaw(raw, out var id)) ? id : default;

    public static void WriteData(ref PostcardWriter writer, PeerData? data)
    {
        writer.WriteOption(data is not null);
        if (data is not null)
            writer.WriteBytes(data.Span);
    }

    public static PeerData? ReadData(ref PostcardReader reader) => reader.ReadBool() ? new PeerData(reader.ReadBytes().ToArray()) : null;
}
