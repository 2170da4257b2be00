using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>Detects the changes that are worth printing: a new peer entry, a restart or a new path, but no keep-alive.</summary>
internal sealed class PeerChangeTracker
{
    private readonly Dictionary<PeerId, (PeerEntry Entry, string? Path)> _printedPeers = [];

    /// <summary>Removes a peer. Returns false if it was never printed.</summary>
    public bool Remove(PeerId id) => _printedPeers.Remove(id);

    /// <summary>Returns the peers that have changed, and records them as printed.</summary>
    /// <param name="peers">The current peers.</param>
    /// <param name="describePath">
    /// Describes the current network path to a peer. If it returns null (unknown), the path is treated as unchanged.
    /// </param>
    public IEnumerable<(PeerInfo Peer, bool IsNew, bool HasEntryChanged, string? NewPath)> Update(IEnumerable<PeerInfo> peers, Func<PeerId, string?> describePath)
    {
        foreach (var peer in peers)
        {
            var isKnown = _printedPeers.TryGetValue(peer.Id, out var previous);
            var path = describePath(peer.Id) ?? previous.Path;
            var hasEntryChanged = !isKnown || !previous.Entry.ContentEquals(peer.Entry) || previous.Entry.StartedAt != peer.StartedAt;
            if (!hasEntryChanged && path == previous.Path)
                continue;
            _printedPeers[peer.Id] = (peer.Entry, path);
            yield return (peer, !isKnown, hasEntryChanged, path == previous.Path ? null : path);
        }
    }
}
