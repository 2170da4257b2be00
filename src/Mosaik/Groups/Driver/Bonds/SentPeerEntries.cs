using System.Runtime.CompilerServices;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Tracks which large peer entries (a node's signed discovery record) have been sent on each connection that several groups share. An entry
/// grows with the number of groups, so sending it once per group would have quadratic cost. Thread-safe.
/// </summary>
internal sealed class SentPeerEntries
{
    internal const int MaxUntrackedEntryBytes = 1024;

    private readonly ConditionalWeakTable<SharedConnection, Dictionary<PeerId, PeerVersion>> _sentVersions = [];

    /// <summary>
    /// Returns whether a peer entry must be sent on a link, and marks the entry as sent. Small entries and unshared connections are not
    /// tracked, and always return true. If the message is lost, gossip delivers the entry later.
    /// </summary>
    public bool TryMarkSent(Link link, SignedPeerEntry entry)
    {
        if (entry.Bytes.Length <= MaxUntrackedEntryBytes || link.Connection is not StreamConnection stream)
            return true;
        var versions = _sentVersions.GetOrCreateValue(stream.Shared);
        lock (versions)
        {
            if (versions.TryGetValue(entry.Id, out var sentVersion) && !entry.Version.IsNewerThan(sentVersion))
                return false;
            if (versions.Count >= BondManager.MaxHintedPeers)
                versions.Clear(); // bounds the memory; at worst, an entry is sent again
            versions[entry.Id] = entry.Version;
            return true;
        }
    }
}
