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
    private const int MaxPeers = 99;

    /// <summary>The decoded TXT strings, or an empty array if <see cref="Data"/> is malformed.</summary>
    public ImmutableArray<string> Texts => DnsTxtStrings.TryRead(Data.Span, out var texts) ? texts : [];

    /// <summary>The number of peers that the node reported. Poorly connected nodes are evicted from the record first.</summary>
    public int Peers => int.TryParse(Texts.ValueOf(PeersKey), NumberStyles.None, CultureInfo.InvariantCulture, out var peers) ? peers : 0;

    /// <summary>The node's advertised addresses, best first.</summary>
    public IEnumerable<TransportAddress> Addresses => AddressText.Read(Texts);

    /// <summary>Creates the local node's entry.</summary>
    public static RecordEntry Of(PeerId self, uint timeToLive, int peers, IEnumerable<TransportAddress> addresses)
    {
        string[] texts =
        [
            string.Create(CultureInfo.InvariantCulture, $"{PeersKey}={Math.Min(peers, MaxPeers)}"), .. addresses.Select(AddressText.Write),
        ];
        byte[] data = [.. texts.SelectMany(static t => (byte[])[(byte)t.Length, .. Encoding.ASCII.GetBytes(t)])];
        return new RecordEntry(self, timeToLive, data);
    }
}
