using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>What is news about peers: a keep-alive is none; a restart is, and another way to them, or none.</summary>
internal sealed class PeerChanges
{
    private readonly Dictionary<PeerId, (PeerEntry Entry, string? Way)> _shown = [];

    /// <summary>A peer has gone. False if it was never shown.</summary>
    public bool Forget(PeerId id) => _shown.Remove(id);

    /// <summary>Those that are to be shown, which they count as from then on.</summary>
    /// <param name="peers">As they are now.</param>
    /// <param name="wayTo">How a peer is reached now; null = not known, which is no news.</param>
    public IEnumerable<(PeerInfo Peer, bool IsNew, bool HasOtherEntry, string? NewWay)> Of(IEnumerable<PeerInfo> peers, Func<PeerId, string?> wayTo)
    {
        foreach (var peer in peers)
        {
            var isKnown = _shown.TryGetValue(peer.Id, out var before);
            var way = wayTo(peer.Id) ?? before.Way;
            var hasOtherEntry = !isKnown || !before.Entry.ContentEquals(peer.Entry) || before.Entry.StartedAt != peer.StartedAt;
            if (!hasOtherEntry && way == before.Way)
                continue;
            _shown[peer.Id] = (peer.Entry, way);
            yield return (peer, !isKnown, hasOtherEntry, way == before.Way ? null : way);
        }
    }
}
