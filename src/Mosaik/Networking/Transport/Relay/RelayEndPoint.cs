using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// A synthetic IP endpoint that represents a peer behind a relay, because QUIC identifies paths by address. It uses a private prefix and is
/// never transmitted.
/// </summary>
/// <remarks>
/// The address depends only on the relay and the peer. QUIC therefore sees a stable address for each path, and treats each relay as a
/// different host with its own round-trip time. The address family is unspecified, which makes the QUIC endpoint select the relay socket
/// instead of a UDP socket.
/// </remarks>
internal sealed class RelayEndPoint : IPEndPoint
{
    private const int PrefixLength = 6;

    public RelayEndPoint(string url, PeerId peer)
        : base(CreateSyntheticAddress(url, peer), CreateSyntheticPort(url))
    {
        Url = url;
        Peer = peer;
    }

    private static ReadOnlySpan<byte> Prefix => [0xFD, (byte)'m', (byte)'o', (byte)'s', (byte)'a', (byte)'i'];

    /// <summary>The local endpoint of all relayed paths.</summary>
    public static RelayEndPoint Local { get; } = new("", default);

    public override AddressFamily AddressFamily => AddressFamily.Unspecified;

    public string Url { get; }

    public PeerId Peer { get; }

    /// <summary>Returns the relay's URL, because the synthetic address would be misleading.</summary>
    public override string ToString() => Url;

    private static IPAddress CreateSyntheticAddress(string url, PeerId peer)
    {
        Span<byte> bytes = stackalloc byte[16];
        Prefix.CopyTo(bytes);
        // The relay determines the network prefix, so per-network limits on pending handshakes apply per relay.
        BinaryPrimitives.WriteUInt16BigEndian(bytes[PrefixLength..], (ushort)ComputeHash(url));
        peer.AsSpan()[..8].CopyTo(bytes[8..]);
        return new IPAddress(bytes);
    }

    private static int CreateSyntheticPort(string url) => 1 + (int)((ComputeHash(url) >> 16) % MaxPort);

    /// <summary>FNV-1a, which is stable across processes.</summary>
    private static uint ComputeHash(string url)
    {
        var hash = 2166136261u;
        foreach (var character in url)
            hash = (hash ^ character) * 16777619u;
        return hash;
    }
}
