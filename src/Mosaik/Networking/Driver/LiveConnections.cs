using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// The connections a node has open, by peer, whatever they are for: what one of them knows of the path needs no
/// connection more. Not thread-safe: the owner locks.
/// </summary>
internal sealed class LiveConnections
{
    private readonly Dictionary<PeerId, List<ITransportConnection>> _byPeer = [];

    /// <summary>The connection is open.</summary>
    public void Add(ITransportConnection connection)
    {
        if (_byPeer.TryGetValue(connection.RemoteId, out var connections))
            connections.Add(connection);
        else
            _byPeer[connection.RemoteId] = [connection];
    }

    /// <summary>The connection has ended.</summary>
    public void Remove(ITransportConnection connection)
    {
        if (!_byPeer.TryGetValue(connection.RemoteId, out var connections))
            return;
        connections.Remove(connection);
        if (connections.Count == 0)
            _byPeer.Remove(connection.RemoteId);
    }

    /// <summary>The peers with a direct connection, and where they are; in the order of their ids.</summary>
    public IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)> Direct() =>
    [
        .. _byPeer.OrderBy(static p => p.Key)
            .Select(static p => (p.Key, At: p.Value.Select(static c => c.RemoteAddress).OfType<TransportAddress.Ip>().LastOrDefault()))
            .Where(static p => p.At is not null)
            .Select(static p => (p.Key, p.At!)), // looked at
    ];

    /// <summary>The peers that have a certain connection, in the order of their ids.</summary>
    public IReadOnlyList<PeerId> PeersWith(Predicate<ITransportConnection> isWanted) =>
        [.. _byPeer.Where(p => p.Value.Exists(isWanted)).Select(static p => p.Key).Order()];

    /// <summary>Whether the peer has dialled a connection that goes through a relay.</summary>
    public bool ComesByRelay(PeerId peer) =>
        _byPeer.TryGetValue(peer, out var connections)
        && connections.Exists(static c => !c.IsDialler && c.RemoteAddress is TransportAddress.Relay);

    /// <summary>The path of the youngest connection; null if there is none.</summary>
    public TransportAddress? PathOf(PeerId peer) =>
        _byPeer.TryGetValue(peer, out var connections) ? connections[^1].RemoteAddress : null;

    /// <summary>The round-trip time as the youngest connection knows it; null if none does.</summary>
    public TimeSpan? RttOf(PeerId peer) => _byPeer.TryGetValue(peer, out var connections)
        ? connections.Select(static c => c.Rtt).LastOrDefault(static rtt => rtt is not null)
        : null;
}
