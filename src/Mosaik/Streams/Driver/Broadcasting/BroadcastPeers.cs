using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// Knows the links (connections) of all broadcasts of a node, for callers that wait for a particular peer
/// (docs/protocol/streams.md#failure-detection). Thread-safe.
/// </summary>
internal sealed class BroadcastPeers(StreamContext context)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, (TransferMeter Meter, List<MeteredLink> Links)> _peers = [];

    /// <summary>Asks the node's failure detector about a peer. Call this at least once per second while waiting for the peer.</summary>
    /// <returns>
    /// The peer's state, or null if no broadcast has a link to the peer; and whether a response may be queued behind the bulk data of a
    /// broadcast.
    /// </returns>
    public (PeerState? State, bool IsTransferring) Check(PeerId peer)
    {
        MeteredLink[] links;
        bool hasBulkTraffic;
        lock (_lock)
        {
            if (!_peers.TryGetValue(peer, out var entry))
                return (null, false);
            links = [.. entry.Links];
            hasBulkTraffic = entry.Meter.OnSample(links.Sum(static link => link.TakeByteDelta()), context.Now);
        }

        // The best state applies, because the links to a restarted peer's previous process stay open until they time out.
        var state = links.Min(static link => link.Watch?.Check() ?? PeerState.Answering);
        return (state, hasBulkTraffic && state == PeerState.Answering);
    }

    public void Add(Link link)
    {
        var meteredLink = new MeteredLink(link, context.Peers.Watch(link.Connection));
        lock (_lock)
        {
            if (!_peers.TryGetValue(link.RemoteId, out var entry))
                _peers.Add(link.RemoteId, entry = (new TransferMeter(), []));
            entry.Links.Add(meteredLink);
        }
    }

    public void Remove(Link link)
    {
        lock (_lock)
        {
            var links = _peers[link.RemoteId].Links;
            links.RemoveAll(metered => metered.Link == link);
            if (links.Count == 0)
                _peers.Remove(link.RemoteId);
        }
    }

    private sealed class MeteredLink(Link link, IPeerWatch? watch)
    {
        private long _lastByteCount;

        public Link Link => link;

        public IPeerWatch? Watch => watch;

        /// <summary>Returns the number of bytes received or acknowledged since the previous call.</summary>
        public long TakeByteDelta()
        {
            var previousByteCount = _lastByteCount;
            _lastByteCount = link.Receiver.TotalBytesRead + (link.Sender.State.Stream.AcknowledgedBytes ?? 0);
            return _lastByteCount - previousByteCount;
        }
    }
}
