using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>
/// The failure detector that all of a node's broadcast-based components share (docs/protocol/streams.md#failure-detection). It samples the
/// byte counters of all broadcast links (connections), so traffic on any link shows that the peer is alive. Thread-safe.
/// </summary>
/// <remarks>
/// <see cref="PeerHealthCore"/> evaluates one peer's samples. A probe is a message whose only purpose is to make the peer's transport send
/// an acknowledgement. The detector has no timer and sends nothing while no caller waits for a peer.
/// </remarks>
internal sealed class FailureDetector(StreamContext context)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, (PeerHealthCore Core, List<WatchedLink> Links)> _peers = [];

    /// <summary>
    /// Returns a peer's health, and probes the peer if it is silent. Call this at least once per second while waiting for the peer.
    /// </summary>
    public PeerHealth Check(PeerId peer)
    {
        PeerHealth health;
        Action? probe;
        lock (_lock)
        {
            if (!_peers.TryGetValue(peer, out var state))
                return PeerHealth.Disconnected;
            var bytes = state.Links.Sum(static link => link.TakeByteDelta());
            var rtt = state.Links[^1].Link.Rtt ?? TimeSpan.Zero;
            health = state.Core.OnSample(bytes, rtt, context.Now, out var shouldProbe);
            probe = shouldProbe ? state.Links.FindLast(static link => link.Probe is not null)?.Probe : null;
        }

        probe?.Invoke();
        return health;
    }

    /// <summary>Watches a link until <see cref="Remove"/> is called.</summary>
    /// <param name="link">The link.</param>
    /// <param name="probe">Sends a probe on the link; null if it cannot carry probes.</param>
    public void Add(Link link, Action? probe)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(link.RemoteId, out var state))
                _peers.Add(link.RemoteId, state = (new PeerHealthCore(), []));
            state.Links.Add(new WatchedLink(link, probe));
        }
    }

    public void Remove(Link link)
    {
        lock (_lock)
        {
            var links = _peers[link.RemoteId].Links;
            links.RemoveAll(watched => watched.Link == link);
            if (links.Count == 0)
                _peers.Remove(link.RemoteId);
        }
    }

    private sealed class WatchedLink(Link link, Action? probe)
    {
        private long _lastByteCount;

        public Link Link => link;

        public Action? Probe => probe;

        /// <summary>
        /// Returns the number of bytes received or acknowledged since the previous call. If the transport does not count acknowledgements,
        /// the result is at least 1, so the peer appears alive until the link closes.
        /// </summary>
        public long TakeByteDelta()
        {
            var previousByteCount = _lastByteCount;
            var acknowledgedBytes = link.Sender.State.Stream.AcknowledgedBytes;
            _lastByteCount = link.Receiver.TotalBytesRead + (acknowledgedBytes ?? 0);
            return Math.Max(_lastByteCount - previousByteCount, acknowledgedBytes is null ? 1 : 0);
        }
    }
}
