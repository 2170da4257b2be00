using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Keeps a node's subscriptions, each of which is a connection, from displacing its other connections (docs/operations/limits.md).
/// Broadcasts, which also carry caches, are counted separately from streams. Thread-safe.
/// </summary>
internal sealed class SubscriptionLimits(LocalNode node)
{
    public const int MaxReasonLength = 200;

    private const int GuaranteedPerPeer = 256;
    private const int MaxNodeConnections = 12_288; // leaves a quarter of the QUIC endpoint's connections to other subsystems
    private const int MaxDialsPerPeer = 32; // a server drops handshakes above 64 per address

    private static readonly string OpenNetworkLimit =
        $"Without a network key, a node serves at most {GuaranteedPerPeer} subscriptions per peer. Set a network key, or use one stream with Criteria";

    private static readonly string NodeLimit =
        $"A node with {MaxNodeConnections} connections allows only {GuaranteedPerPeer} subscriptions per peer. Use one stream with Criteria";

    private readonly Lock _lock = new();
    private readonly Dictionary<(PeerId Peer, bool IsInbound, bool IsBroadcast), int> _counts = [];

    /// <summary>Limits the concurrent connection attempts of streams, so that other subsystems do not queue behind thousands of them.</summary>
    public AdmissionQueue Dials { get; } = new(static _ => MaxDialsPerPeer);

    /// <summary>Counts a subscription until the result is disposed. Returns null if the subscription would exceed <paramref name="limit"/>.</summary>
    public IDisposable? TryAcquire(PeerId peer, bool isInbound, bool isBroadcast, out string limit)
    {
        var isUntrusted = isInbound && peer != node.Id && node.AuthenticatedTransport is not KeyedTransport;
        limit = isUntrusted ? OpenNetworkLimit : NodeLimit;
        var key = (peer, isInbound, isBroadcast);
        lock (_lock)
        {
            var count = _counts.GetValueOrDefault(key);
            if (count >= GuaranteedPerPeer && (isUntrusted || node.ConnectionCount >= MaxNodeConnections))
                return null;
            _counts[key] = count + 1;
        }

        return new Slot(this, key);
    }

    private sealed class Slot(SubscriptionLimits owner, (PeerId, bool, bool) key) : IDisposable
    {
        public void Dispose()
        {
            lock (owner._lock)
            {
                if (--owner._counts[key] == 0)
                    owner._counts.Remove(key);
            }
        }
    }
}
