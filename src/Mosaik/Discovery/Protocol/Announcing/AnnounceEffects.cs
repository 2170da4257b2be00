using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>The actions that an <see cref="AnnounceCore"/> requests after an input. The caller performs and clears them.</summary>
internal sealed class AnnounceEffects
{
    /// <summary>Whether to broadcast the last published local entry.</summary>
    public bool Announce { get; set; }

    /// <summary>Whether to sign a new version of the local entry, which is then announced.</summary>
    public bool Restamp { get; set; }

    /// <summary>The peers to join through gossip.</summary>
    public List<PeerId> Joins { get; } = [];

    /// <summary>The peers whose pending joins to cancel.</summary>
    public List<PeerId> Withdrawn { get; } = [];

    /// <summary>Neighbors without a catalog entry, which need a sync unless they already had one.</summary>
    public List<PeerId> Observed { get; } = [];

    /// <summary>The peers to sync with, even if they were synced before.</summary>
    public List<PeerId> Refreshes { get; } = [];

    public void Clear()
    {
        Announce = false;
        Restamp = false;
        Joins.Clear();
        Withdrawn.Clear();
        Observed.Clear();
        Refreshes.Clear();
    }
}
