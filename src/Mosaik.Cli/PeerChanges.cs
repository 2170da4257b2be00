using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>What is news about peers: a keep-alive is none; a restart is, and a path that has become relayed or direct.</summary>
/// <param name="isRelayed">Whether a peer is reached through a relay now.</param>
internal sealed class PeerChanges(Func<PeerId, bool> isRelayed)
{
    private readonly Dictionary<PeerId, (PeerEntry Entry, bool IsRelayed)> _shown = [];

    /// <summary>A peer has gone. False if it was never shown.</summary>
    public bool Forget(PeerId id) => _shown.Remove(id);

    /// <summary>Those that are to be shown, which they count as from then on.</summary>
    public IEnumerable<(PeerInfo Peer, bool IsNew)> Of(IEnumerable<PeerInfo> peers)
    {
        foreach (var peer in peers)
        {
            var (isKnown, relayed) = (_shown.TryGetValue(peer.Id, out var before), isRelayed(peer.Id));
            if (isKnown && before.IsRelayed == relayed && before.Entry.ContentEquals(peer.Entry) && before.Entry.StartedAt == peer.StartedAt)
                continue;
            _shown[peer.Id] = (peer.Entry, relayed);
            yield return (peer, !isKnown);
        }
    }
}
