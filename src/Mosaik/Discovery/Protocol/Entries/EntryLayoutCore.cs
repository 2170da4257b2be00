using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>
/// Chooses the layout of this node's peer entry, and excludes the peers that cannot read it (docs/protocol/discovery.md#layouts).
/// </summary>
/// <remarks>
/// Only peers that read a single layout affect the choice. Their layouts never change, so the nodes that adapt cannot make each other
/// oscillate. An excluded peer stays out of the catalog, because it would refuse this node's streams, bonds and calls.
/// </remarks>
internal sealed class EntryLayoutCore(EntryLayout configured)
{
    /// <summary>The number of excluded entries that are kept. Any other excluded peer is admitted by its next announcement.</summary>
    public const int MaxExcludedEntries = 64;

    private readonly SortedSet<PeerId> _v03Peers = [], _v04Peers = [];
    private readonly List<SignedPeerEntry> _excludedEntries = [];

    public EntryLayout Layout => RequiredLayout ?? (_v04Peers.Count > 0 ? EntryLayout.V04 : EntryLayout.V03);

    /// <summary>The peers that read only the chosen layout.</summary>
    public IEnumerable<PeerId> DecidingPeers => Layout == EntryLayout.V03 ? _v03Peers : _v04Peers;

    /// <summary>One of the peers for whose sake the node publishes layout 0.3. Null if there is none, or if the layout is configured.</summary>
    public PeerId? OlderPeer => configured == EntryLayout.Automatic && _v03Peers.Count > 0 ? _v03Peers.Min : (PeerId?)null;

    // Older peers take precedence, so that no joining node can split a running cluster, and a rollback always works.
    private EntryLayout? RequiredLayout => configured switch
    {
        EntryLayout.Automatic => _v03Peers.Count > 0 ? EntryLayout.V03 : null,
        _ => configured,
    };

    public bool Admits(PeerEntry peer) => peer.Layout.CanRead(RequiredLayout ?? peer.Layout.Kind);

    /// <summary>Tracks a peer's signed entry in the catalog. Null means that the peer has none.</summary>
    public void OnCatalogChanged(PeerId peer, PeerEntry? entry)
    {
        _v03Peers.Remove(peer);
        _v04Peers.Remove(peer);
        if (entry is { Layout.ReadsBothLayouts: false })
            (entry.Layout.Kind == EntryLayout.V03 ? _v03Peers : _v04Peers).Add(peer);
    }

    /// <summary>Returns the peers in the catalog that an older peer has displaced.</summary>
    public PeerId[] GetDisplacedPeers() => Layout == EntryLayout.V03 && _v04Peers.Count > 0 ? [.. _v04Peers] : [];

    public void Exclude(SignedPeerEntry entry)
    {
        _excludedEntries.RemoveAll(other => other.Id == entry.Id);
        if (entry.Entry.Layout.IsUnsupportedRelease)
            return; // no change of the layout admits it
        if (_excludedEntries.Count == MaxExcludedEntries)
            _excludedEntries.RemoveAt(0);
        _excludedEntries.Add(entry);
    }

    /// <summary>Returns the excluded entries once the last older peer has gone. The catalog rejects those that have become obsolete.</summary>
    public SignedPeerEntry[] TakeAdmittedEntries()
    {
        if (RequiredLayout is not null)
            return [];
        var entries = _excludedEntries.ToArray();
        _excludedEntries.Clear();
        return entries;
    }
}
