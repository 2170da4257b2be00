using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Tracks a node's open connections by peer, across all protocols, so that a peer's path and round-trip time can be looked up without
/// connecting. Not thread-safe: the owner must lock.
/// </summary>
internal sealed class LiveConnections
{
    private readonly Dictionary<PeerId, List<ITransportConnection>> _byPeer = [];

    public int Count { get; private set; }

    public void Add(ITransportConnection connection)
    {
        Count++;
        if (_byPeer.TryGetValue(connection.RemoteId, out var connections))
            connections.Add(connection);
        else
            _byPeer[connection.RemoteId] = [connection];
    }

    public void Remove(ITransportConnection connection)
    {
        if (!_byPeer.TryGetValue(connection.RemoteId, out var connections))
            return;
        if (connections.Remove(connection))
            Count--;
        if (connections.Count == 0)
            _byPeer.Remove(connection.RemoteId);
    }

    /// <summary>Returns the directly connected peers and their addresses, ordered by id.</summary>
    public IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)> GetDirectPeers() =>
    [
        .. _byPeer.OrderBy(static p => p.Key)
            .Select(static p => (p.Key, At: p.Value.Select(static c => c.RemoteAddress).OfType<TransportAddress.Ip>().LastOrDefault()))
            .Where(static p => p.At is not null)
            .Select(static p => (p.Key, p.At!)), // nulls were filtered out
    ];

    /// <summary>Returns the peers that have a matching connection, ordered by id.</summary>
    public IReadOnlyList<PeerId> FindPeers(Predicate<ITransportConnection> predicate) =>
        [.. _byPeer.Where(p => p.Value.Exists(predicate)).Select(static p => p.Key).Order()];

    public bool HasRelayedInbound(PeerId peer) =>
        _byPeer.TryGetValue(peer, out var connections)
        && connections.Exists(static c => !c.IsDialler && c.RemoteAddress is TransportAddress.Relay);

    /// <summary>Returns the remote address of the peer's newest connection, or null if there is none.</summary>
    public TransportAddress? GetPath(PeerId peer) =>
        _byPeer.TryGetValue(peer, out var connections) ? connections[^1].RemoteAddress : null;

    /// <summary>Returns the round-trip time of the newest connection that has an estimate, or null.</summary>
    public TimeSpan? GetRtt(PeerId peer) => _byPeer.TryGetValue(peer, out var connections)
        ? connections.Select(static c => c.Rtt).LastOrDefault(static rtt => rtt is not null)
        : null;
}
