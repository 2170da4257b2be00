using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol;

/// <summary>
/// What the owner of a <see cref="DiscoveryCore"/> has to do after an input. Taken and cleared by it.
/// </summary>
internal sealed class DiscoveryEffects
{
    /// <summary>Changes of the catalog, in order; the published state contains them.</summary>
    public List<PeerChange> Changes { get; } = [];

    /// <summary>Whether a new state was published.</summary>
    public bool Published { get; set; }

    /// <summary>Peers whose smoothed round-trip time has changed.</summary>
    public List<PeerId> Rtts { get; } = [];

    /// <summary>Where peers were that are looked for: for who dials them, should nobody else know.</summary>
    public List<EndpointAddress> Recalled { get; } = [];

    /// <summary>Background syncs to start.</summary>
    public List<SyncStart> Syncs { get; } = [];

    /// <summary>Peers whose round-trip time is wanted.</summary>
    public List<PeerId> Probes { get; } = [];

    /// <summary>Peers to ping for the sake of a new connection, whatever others there are.</summary>
    public List<PeerId> Pings { get; } = [];

    /// <summary>The own entry, as published last, is to be broadcast.</summary>
    public bool Announce { get; set; }

    /// <summary>Entries of others that announcing has missed here: they are to be broadcast as they are.</summary>
    public List<SignedPeerEntry> PassedOn { get; } = [];

    /// <summary>Peers that gossip is to join.</summary>
    public List<PeerId> Joins { get; } = [];

    /// <summary>
    /// Peers that gossip need not join any more, unless it has reached them. Comes before <see cref="Joins"/>.
    /// </summary>
    public List<PeerId> Withdrawn { get; } = [];

    /// <summary>The own entry is to be refreshed.</summary>
    public bool Restamp { get; set; }

    /// <summary>The wall clock was set by so much: the own entry is to begin anew at the time it shows now.</summary>
    public TimeSpan? ClockSetBy { get; set; }

    /// <summary>Where the owner is to look for another process that has our identity.</summary>
    public ImmutableArray<TransportAddress>? TwinAt { get; set; }

    /// <summary>What the last look has brought.</summary>
    public TwinNews? Twin { get; set; }

    /// <summary>What became of entries, for the counters.</summary>
    public List<(PeerId Id, UpsertResult Result)> Results { get; } = [];

    /// <summary>Signed entries that are gone, for the counter.</summary>
    public int SignedDepartures { get; set; }

    public void Clear()
    {
        Changes.Clear();
        Published = false;
        Rtts.Clear();
        Recalled.Clear();
        Syncs.Clear();
        Probes.Clear();
        Pings.Clear();
        Announce = false;
        PassedOn.Clear();
        Joins.Clear();
        Withdrawn.Clear();
        Restamp = false;
        ClockSetBy = null;
        TwinAt = null;
        Twin = null;
        Results.Clear();
        SignedDepartures = 0;
    }
}

/// <summary>What a look for another process with our identity has brought.</summary>
/// <param name="Twin">The process; null if there is none.</param>
/// <param name="Verdict">What is to be done.</param>
/// <param name="LookedAt">Where it was looked for.</param>
internal sealed record TwinNews(Twin? Twin, IdentityVerdict Verdict, string LookedAt);
