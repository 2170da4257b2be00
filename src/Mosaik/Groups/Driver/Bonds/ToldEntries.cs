using System.Runtime.CompilerServices;
using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Driver.Sharing;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Which large peer entries have gone over a shared connection. An entry grows with the groups that it lists: if each of them sent it,
/// the cost would be their square. Thread-safe.
/// </summary>
internal sealed class ToldEntries
{
    /// <summary>Up to this size an entry is simply sent.</summary>
    internal const int SmallBytes = 1024;

    private readonly ConditionalWeakTable<SharedConnection, Dictionary<PeerId, PeerVersion>> _told = [];

    /// <summary>Whether an entry has to be sent on a link; it counts as sent then. What gets lost gossip brings.</summary>
    public bool TryTell(Link link, SignedPeerEntry entry)
    {
        if (entry.Bytes.Length <= SmallBytes || link.Connection is not StreamConnection stream)
            return true;
        var versions = _told.GetOrCreateValue(stream.Shared);
        lock (versions)
        {
            if (versions.TryGetValue(entry.Id, out var told) && !entry.Version.IsNewerThan(told))
                return false;
            if (versions.Count >= BondManager.MaxHints)
                versions.Clear();
            versions[entry.Id] = entry.Version;
            return true;
        }
    }
}
