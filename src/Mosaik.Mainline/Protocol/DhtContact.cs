using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <summary>A node's id and endpoint. The compact encoding has 26 bytes: id, IPv4 address and port.</summary>
internal readonly record struct DhtContact(NodeId Id, IPEndPoint EndPoint)
{
    private const int CompactLength = NodeId.Length + 6;

    /// <summary>Whether the id is valid for the IP address (BEP 42).</summary>
    public bool IsSecure => Id.IsSecureFor(EndPoint.Address);

    /// <summary>Decodes a compact node list, skipping unusable endpoints and an incomplete last contact.</summary>
    public static IEnumerable<DhtContact> ReadAll(ReadOnlyMemory<byte> bytes)
    {
        for (; bytes.Length >= CompactLength; bytes = bytes[CompactLength..])
        {
            if (NodeId.Read(bytes[..NodeId.Length]) is { } id && ReadEndPoint(bytes[NodeId.Length..CompactLength]) is { } endPoint)
                yield return new DhtContact(id, endPoint);
        }
    }

    /// <summary>Encodes a compact node list.</summary>
    public static byte[] WriteAll(IEnumerable<DhtContact> nodes) =>
        [.. nodes.SelectMany(static n => (byte[])[.. n.Id.ToArray(), .. WriteEndPoint(n.EndPoint)])];

    /// <summary>Decodes a 6-byte address and port. Returns null for any other length, or if the endpoint is not a unicast destination.</summary>
    public static IPEndPoint? ReadEndPoint(ReadOnlyMemory<byte>? bytes)
    {
        if (bytes is not { Length: 6 } compact)
            return null;
        var port = BinaryPrimitives.ReadUInt16BigEndian(compact.Span[4..]);
        var isUnicast = compact.Span[0] is > 0 and < 224; // multicast addresses start at 224.0.0.0
        return isUnicast && port != 0 ? new IPEndPoint(new IPAddress(compact.Span[..4]), port) : null;
    }

    /// <summary>Encodes an address and port in 6 bytes.</summary>
    public static byte[] WriteEndPoint(IPEndPoint endPoint) =>
        [.. endPoint.Address.GetAddressBytes(), (byte)(endPoint.Port >> 8), (byte)endPoint.Port];
}
