using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Mosaik.Mdns.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Bootstrap;

/// <summary>One node's entry in the network's shared DHT record.</summary>
/// <param name="Peer">The node.</param>
/// <param name="TimeToLive">The entry's remaining lifetime, in seconds.</param>
/// <param name="Data">
/// The entry's attributes, encoded as DNS TXT strings. They are kept encoded so that other nodes' entries are republished unchanged.
/// </param>
internal sealed record RecordEntry(PeerId Peer, uint TimeToLive, ReadOnlyMemory<byte> Data)
{
    private const string PeersKey = "peers";
    private const int MaxReportedPeerCount = 99;

    /// <summary>The decoded TXT strings, or an empty array if <see cref="Data"/> is malformed.</summary>
    public ImmutableArray<string> TxtStrings => DnsTxtStrings.TryRead(Data.Span, out var txtStrings) ? txtStrings : [];

    /// <summary>
    /// The number of peers that the node reported, or 0 if it reported none. Poorly connected nodes are evicted from the record first.
    /// </summary>
    public int PeerCount => int.TryParse(TxtStrings.FindValue(PeersKey), NumberStyles.None, CultureInfo.InvariantCulture, out var peerCount) ? peerCount : 0;

    /// <summary>The node's advertised addresses, best first.</summary>
    public IEnumerable<TransportAddress> Addresses => DhtAddressCodec.Read(TxtStrings);

    /// <summary>Creates the local node's entry.</summary>
    public static RecordEntry Create(PeerId localId, uint timeToLive, int peerCount, IEnumerable<TransportAddress> addresses)
    {
        string[] txtStrings =
        [
            string.Create(CultureInfo.InvariantCulture, $"{PeersKey}={Math.Min(peerCount, MaxReportedPeerCount)}"), .. addresses.Select(DhtAddressCodec.Write),
        ];
        byte[] data = [.. txtStrings.SelectMany(static t => (byte[])[(byte)t.Length, .. Encoding.ASCII.GetBytes(t)])];
        return new RecordEntry(localId, timeToLive, data);
    }
}
