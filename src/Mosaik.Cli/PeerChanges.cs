using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>Detects the changes that are worth printing: a new peer entry, a restart or a new path, but no keep-alive.</summary>
internal sealed class PeerChanges
{
    private readonly Dictionary<PeerId, (PeerEntry Entry, string? Path)> _shown = [];

    /// <summary>Removes a peer. Returns false if it was never printed.</summary>
    public bool Remove(PeerId id) => _shown.Remove(id);

    /// <summary>Returns the peers that have changed, and records them as printed.</summary>
    /// <param name="peers">The current peers.</param>
    /// <param name="describePath">
    /// Describes the current network path to a peer. If it returns null (unknown), the path is treated as unchanged.
    /// </param>
    public IEnumerable<(PeerInfo Peer, bool IsNew, bool HasEntryChanged, string? NewPath)> Update(IEnumerable<PeerInfo> peers, Func<PeerId, string?> describePath)
    {
        foreach (var peer in peers)
        {
            var isKnown = _shown.TryGetValue(peer.Id, out var before);
            var path = describePath(peer.Id) ?? before.Path;
            var hasEntryChanged = !isKnown || !before.Entry.ContentEquals(peer.Entry) || before.Entry.StartedAt != peer.StartedAt;
            if (!hasEntryChanged && path == before.Path)
                continue;
            _shown[peer.Id] = (peer.Entry, path);
            yield return (peer, !isKnown, hasEntryChanged, path == before.Path ? null : path);
        }
    }
}
