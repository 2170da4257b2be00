using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>The actions that an <see cref="AnnounceCore"/> requests after an input. The caller performs and clears them.</summary>
internal sealed class AnnounceEffects
{
    /// <summary>Whether to broadcast this node's last published peer entry (the local entry).</summary>
    public bool Announce { get; set; }

    /// <summary>Whether to sign a new version of the local entry, which is then announced.</summary>
    public bool RenewVersion { get; set; }

    /// <summary>The peers to ask to become gossip neighbors.</summary>
    public List<PeerId> Joins { get; } = [];

    /// <summary>The peers whose pending join requests must be canceled.</summary>
    public List<PeerId> CanceledJoins { get; } = [];

    /// <summary>
    /// New gossip neighbors that are not in the peer catalog. This node exchanges catalogs (syncs) with each, unless it has done so before.
    /// </summary>
    public List<PeerId> UnknownNeighbors { get; } = [];

    /// <summary>The peers that need a catalog sync, even if they have been synced before.</summary>
    public List<PeerId> PeersToResync { get; } = [];

    public void Clear()
    {
        Announce = false;
        RenewVersion = false;
        Joins.Clear();
        CanceledJoins.Clear();
        UnknownNeighbors.Clear();
        PeersToResync.Clear();
    }
}
