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
    /// <summary>How long a result is reused. Every cache asks about the same peers, and a check samples all connections to the peer.</summary>
    private static readonly TimeSpan ResultLifetime = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, PeerLinks> _peers = [];

    /// <summary>Asks the node's failure detector about a peer. Call this at least once per second while waiting for the peer.</summary>
    /// <returns>
    /// The peer's state, or null if no broadcast has a link to the peer; and whether a response may be queued behind the bulk data of a
    /// broadcast.
    /// </returns>
    public (PeerState? State, bool IsTransferring) Check(PeerId peer)
    {
        PeerLinks? entry;
        MeteredLink[] links;
        bool hasBulkTraffic;
        PeerState fallbackState;
        Action? probe;
        lock (_lock)
        {
            if (!_peers.TryGetValue(peer, out entry))
                return (null, false);
            var now = context.Now;
            if (now < entry.ResultExpiresAt)
                return entry.Result;
            links = [.. entry.Links];
            var bytes = links.Sum(static link => link.TakeByteDelta());
            hasBulkTraffic = entry.Meter.OnSample(bytes, now);
            fallbackState = entry.CheckUnwatchedLinks(bytes, now, out probe);
        }

        probe?.Invoke();

        // The best state applies, because the links to a restarted peer's previous process stay open until they time out. An
        // answering link does not end the loop, because a link's silence is measured only while the link is checked.
        var state = links.Min(link => link.Watch?.Check() ?? fallbackState);
        lock (_lock)
        {
            entry.Result = (state, hasBulkTraffic && state == PeerState.Answering);
            entry.ResultExpiresAt = context.Now + ResultLifetime;
            return entry.Result;
        }
    }

    /// <summary>Tracks a link until <see cref="Remove"/> is called.</summary>
    /// <param name="link">The link.</param>
    /// <param name="probe">Sends a probe on the link, for a custom transport. Null if the link cannot carry probes.</param>
    public void Add(Link link, Action? probe)
    {
        var meteredLink = new MeteredLink(link, context.Peers.Watch(link.Connection), probe);
        lock (_lock)
        {
            if (!_peers.TryGetValue(link.RemoteId, out var entry))
                _peers.Add(link.RemoteId, entry = new PeerLinks());
            entry.Links.Add(meteredLink);
            entry.ResultExpiresAt = TimeSpan.MinValue; // the link may lead to a new process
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

    private sealed class PeerLinks
    {
        private ByteCountWatch? _fallbackWatch;
        private long _byteCount;

        public TransferMeter Meter { get; } = new();

        public List<MeteredLink> Links { get; } = [];

        public (PeerState? State, bool IsTransferring) Result { get; set; }

        public TimeSpan ResultExpiresAt { get; set; }

        /// <summary>Returns the state for the links of a custom transport. Without counted acknowledgements, the peer counts as answering.</summary>
        public PeerState CheckUnwatchedLinks(long newBytes, TimeSpan now, out Action? probe)
        {
            probe = null;
            _byteCount += newBytes;
            if (Links.FindLast(static link => link.Watch is null)?.Link is not { Sender.State.Stream.AcknowledgedBytes: not null } unwatched)
                return PeerState.Answering;
            _fallbackWatch ??= new ByteCountWatch();
            var state = _fallbackWatch.Check(_byteCount, unwatched.Rtt, now, out var shouldProbe);
            if (shouldProbe)
                probe = Links.FindLast(static link => link.Probe is not null)?.Probe;
            return state;
        }
    }

    private sealed class MeteredLink(Link link, IPeerWatch? watch, Action? probe)
    {
        private long _lastByteCount;

        public Link Link => link;

        public IPeerWatch? Watch => watch;

        public Action? Probe => probe;

        /// <summary>Returns the number of bytes received or acknowledged since the previous call.</summary>
        public long TakeByteDelta()
        {
            var previousByteCount = _lastByteCount;
            _lastByteCount = link.Receiver.TotalBytesRead + (link.Sender.State.Stream.AcknowledgedBytes ?? 0);
            return _lastByteCount - previousByteCount;
        }
    }
}
