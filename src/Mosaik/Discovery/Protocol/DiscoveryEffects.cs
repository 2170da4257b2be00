using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

/// <summary>The actions that a <see cref="DiscoveryCore"/> requests after an input. The driver performs and clears them.</summary>
internal sealed class DiscoveryEffects
{
    /// <summary>The catalog changes, in order. The published catalog snapshot already includes them.</summary>
    public List<PeerChange> Changes { get; } = [];

    /// <summary>Whether a new catalog snapshot was published.</summary>
    public bool HasNewSnapshot { get; set; }

    /// <summary>The peers that were kept out of the catalog because they cannot read this node's entry.</summary>
    public List<PeerEntry> ExcludedPeers { get; } = [];

    /// <summary>Peers whose smoothed round-trip time has changed.</summary>
    public List<PeerId> RttChanges { get; } = [];

    /// <summary>The last known addresses of missing peers, to add to the address book before they are dialed.</summary>
    public List<EndpointAddress> RestoredAddresses { get; } = [];

    /// <summary>The catalog syncs (exchanges of peer entries with one peer) to start in the background.</summary>
    public List<SyncStart> CatalogSyncs { get; } = [];

    /// <summary>The peers whose round-trip time must be measured.</summary>
    public List<PeerId> RttProbes { get; } = [];

    /// <summary>The peers to ping over a new connection, even if a connection exists.</summary>
    public List<PeerId> Pings { get; } = [];

    /// <summary>Whether to broadcast the last published local entry.</summary>
    public bool Announce { get; set; }

    /// <summary>Other peers' entries to rebroadcast unchanged, because gossip failed to deliver them.</summary>
    public List<SignedPeerEntry> EntriesToForward { get; } = [];

    /// <summary>The peers to ask to become gossip neighbors.</summary>
    public List<PeerId> Joins { get; } = [];

    /// <summary>The peers whose pending join requests must be canceled. Process this list before <see cref="Joins"/>.</summary>
    public List<PeerId> CanceledJoins { get; } = [];

    /// <summary>Whether to sign a new version of the local entry.</summary>
    public bool RenewVersion { get; set; }

    /// <summary>
    /// The size of a detected wall clock jump, if any. The driver must then reset the local entry's version to the current time.
    /// </summary>
    public TimeSpan? ClockJump { get; set; }

    /// <summary>The addresses to probe for another process with this node's id.</summary>
    public ImmutableArray<TransportAddress>? DuplicateProbeAddresses { get; set; }

    /// <summary>The result of the probe that <see cref="DuplicateProbeAddresses"/> requested.</summary>
    public DuplicateProbeResult? DuplicateNode { get; set; }

    /// <summary>The upsert results, for metrics.</summary>
    public List<UpsertResult> UpsertResults { get; } = [];

    /// <summary>The number of signed entries removed, for metrics.</summary>
    public int RemovedSignedCount { get; set; }

    public void Clear()
    {
        Changes.Clear();
        HasNewSnapshot = false;
        ExcludedPeers.Clear();
        RttChanges.Clear();
        RestoredAddresses.Clear();
        CatalogSyncs.Clear();
        RttProbes.Clear();
        Pings.Clear();
        Announce = false;
        EntriesToForward.Clear();
        Joins.Clear();
        CanceledJoins.Clear();
        RenewVersion = false;
        ClockJump = null;
        DuplicateProbeAddresses = null;
        DuplicateNode = null;
        UpsertResults.Clear();
        RemovedSignedCount = 0;
    }
}

/// <summary>The result of a probe for another process with this node's id.</summary>
/// <param name="DuplicateNode">The process; null if there is none.</param>
/// <param name="Decision">The actions to take.</param>
/// <param name="ProbedAddresses">The probed addresses, for display.</param>
internal sealed record DuplicateProbeResult(DuplicateNode? DuplicateNode, IdentityDecision Decision, string ProbedAddresses);
