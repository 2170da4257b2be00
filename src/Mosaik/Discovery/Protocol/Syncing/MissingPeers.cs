using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>
/// Tracks missing peers: peers that disappeared without a leave notification, because a connection was lost, keep-alives stopped, or the
/// peer entry expired. A missing peer may return after a restart or a network partition, and by then this node may be the only node that
/// still knows its address.
/// </summary>
/// <remarks>
/// A missing peer's address is kept for an hour, or indefinitely while this node has no neighbors. At most 64 peers are tracked, and the
/// peer that has been missing longest is evicted first. The class does no I/O.
/// </remarks>
internal sealed class MissingPeers
{
    public const int MaxPeers = 64;

    /// <summary>How long the node tries to reconnect to a missing peer.</summary>
    public static readonly TimeSpan ReconnectPeriod = TimeSpan.FromHours(1);

    /// <summary>How often the catalog is scanned for overdue keep-alives.</summary>
    public static readonly TimeSpan ScanInterval = TimeSpan.FromSeconds(5);

    // How long a peer's earlier announcements may keep arriving through gossip after the peer has disappeared.
    private static readonly TimeSpan PropagationTime = TimeSpan.FromSeconds(5);

    private readonly SortedDictionary<PeerId, MissingPeer> _peers = [];

    /// <summary>The ids of the missing peers, sorted.</summary>
    public IReadOnlyCollection<PeerId> Ids => _peers.Keys;

    public bool Contains(PeerId id) => _peers.ContainsKey(id);

    /// <summary>Returns a peer's last known address, or null if it is not missing.</summary>
    public EndpointAddress? GetLastAddress(PeerId id) => _peers.GetValueOrDefault(id)?.Address;

    /// <summary>Marks a peer as missing. Returns false if the peer is already marked.</summary>
    /// <param name="entry">Its last entry.</param>
    /// <param name="now">Monotonic time.</param>
    /// <param name="evictedPeer">The peer that was evicted because the table was full, if any.</param>
    public bool TryAdd(PeerEntry entry, TimeSpan now, out PeerId? evictedPeer)
    {
        evictedPeer = null;
        if (_peers.ContainsKey(entry.Id))
            return false;
        if (_peers.Count >= MaxPeers)
        {
            evictedPeer = _peers.MinBy(static peer => peer.Value.MissingSince).Key;
            _peers.Remove(evictedPeer.Value);
        }
        _peers.Add(entry.Id, new MissingPeer(entry.Version, entry.Address, now));
        return true;
    }

    /// <summary>
    /// Checks whether a received entry proves that a missing peer has returned. If so, stops tracking the peer and returns true.
    /// </summary>
    /// <param name="id">The peer.</param>
    /// <param name="version">The version of the entry.</param>
    /// <param name="isDirect">Whether the entry came directly from the peer, as opposed to through another node.</param>
    /// <param name="now">Monotonic time.</param>
    public bool TryMarkReturned(PeerId id, PeerVersion version, bool isDirect, TimeSpan now) =>
        _peers.TryGetValue(id, out var missingPeer)
        && version.IsNewerThan(missingPeer.Version)
        && (isDirect || now - missingPeer.MissingSince >= PropagationTime)
        && _peers.Remove(id);

    /// <summary>Removes a peer that has announced its departure.</summary>
    public void Remove(PeerId id) => _peers.Remove(id);

    /// <summary>Removes and returns the peers that have been missing for <see cref="ReconnectPeriod"/>.</summary>
    public List<PeerId> TakeExpired(TimeSpan now)
    {
        List<PeerId> expiredPeers = [.. _peers.Where(peer => now - peer.Value.MissingSince >= ReconnectPeriod).Select(static peer => peer.Key)];
        foreach (var id in expiredPeers)
            _peers.Remove(id);
        return expiredPeers;
    }

    private sealed record MissingPeer(PeerVersion Version, EndpointAddress Address, TimeSpan MissingSince);
}
