using System.Collections.Immutable;
using Mosaik.Discovery.Gossip;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>How a node finds its peers. Validated when the network starts.</summary>
public sealed record DiscoveryOptions
{
    /// <summary>How many events a slow subscriber may fall behind before the oldest are dropped; at least 1.</summary>
    public int EventsBacklog { get; init; } = 100;

    /// <summary>Peers to contact at the start; a bare <see cref="PeerId"/> converts to an address.</summary>
    public ImmutableArray<EndpointAddress> BootstrapPeers { get; init; } = [];

    /// <summary>The roles of this node from the start.</summary>
    public ImmutableArray<Tag> Tags { get; init; } = [];

    /// <summary>An entry that was not refreshed for so long is stale: no query shows it, and it is removed.</summary>
    public TimeSpan PurgeAfter { get; init; } = TimeSpan.FromSeconds(300);

    /// <summary>
    /// How far the clock of another node may differ: its announcements and its goodbye are ignored beyond that.
    /// </summary>
    public TimeSpan MaxTimeDrift { get; init; } = TimeSpan.FromSeconds(50);

    /// <summary>How often the node refreshes its own entry, on average.</summary>
    public TimeSpan AnnounceInterval { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Each interval is drawn from interval·(1 ± jitter); 0 … 1.</summary>
    public double AnnounceJitter { get; init; } = 0.5;

    /// <summary>
    /// How long a node that leaves stays after it has said so, to let the word spread; 0 s … 60 s. Without neighbors
    /// it does not wait. <see cref="NetworkOptions.ShutdownTimeout"/> bounds it too.
    /// </summary>
    public TimeSpan GracefulDepartureWindow { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Which peers are pinged to learn their round-trip time.</summary>
    public RttProbe RttProbe { get; init; } = RttProbe.WhenNeeded;

    /// <summary>How often, on average; each interval is drawn from 0.5 … 1.5 of it.</summary>
    public TimeSpan RttProbeInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Peers with a greater smoothed round-trip time are hidden; null = no limit. An unknown one passes.
    /// </summary>
    public TimeSpan? MaxRtt { get; init; }

    /// <summary>
    /// With <see cref="NetworkOptions.DhtNodes"/>: how often a node without a neighbor looks for others in the DHT; up to a third is added by
    /// chance. With neighbors, and when that has been in vain for long, it is twelve times as long. From 1 s.
    /// </summary>
    public TimeSpan DhtPollInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often a node writes itself into the shared record of the DHT, besides when its address changes or it finds itself missing there;
    /// 10 s … 10 min, for others take it out after 15. With <see cref="DhtScheme.SlotChain"/> it writes only when it is missing.
    /// </summary>
    public TimeSpan DhtPublishInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How announcements spread. The limit of its frames must be equal on all nodes of a network.</summary>
    public GossipOptions Gossip { get; init; } = new();

    /// <summary>Whether the node only reads the catalogs of other nodes, without joining them or introducing them to each other.</summary>
    internal bool IsObserver { get; init; }

    internal long PurgeAfterMs => (long)PurgeAfter.TotalMilliseconds;

    internal long MaxTimeDriftMs => (long)MaxTimeDrift.TotalMilliseconds;

    /// <summary>
    /// How old an entry may be that is announced: young enough for whoever tolerates less than this node.
    /// </summary>
    internal long MaxAnnouncedAgeMs => Math.Min(5_000, MaxTimeDriftMs / 2);

    private const string Record = nameof(DiscoveryOptions) + ".";

    /// <summary>Refuses values that cannot work.</summary>
    /// <exception cref="MosaikConfigurationException">Names the property.</exception>
    internal void Validate()
    {
        OptionCheck.Require(EventsBacklog >= 1, Record + nameof(EventsBacklog), "must be at least 1");
        OptionCheck.Require(
            !BootstrapPeers.IsDefault && BootstrapPeers.All(static p => p is not null),
            Record + nameof(BootstrapPeers),
            "must not contain null");
        OptionCheck.Require(!Tags.IsDefault, Record + nameof(Tags), "must be initialized; use an empty array for no tags");
        OptionCheck.PositiveUpTo(365, PurgeAfter, Record + nameof(PurgeAfter));
        OptionCheck.PositiveUpTo(365, MaxTimeDrift, Record + nameof(MaxTimeDrift));
        OptionCheck.PositiveUpTo(365, AnnounceInterval, Record + nameof(AnnounceInterval));
        OptionCheck.Require(AnnounceJitter is >= 0 and <= 1, Record + nameof(AnnounceJitter), "must be between 0 and 1");
        OptionCheck.Require(
            GracefulDepartureWindow >= TimeSpan.Zero && GracefulDepartureWindow <= TimeSpan.FromMinutes(1),
            Record + nameof(GracefulDepartureWindow),
            "must be between 0 s and 60 s");
        OptionCheck.Require(Enum.IsDefined(RttProbe), Record + nameof(RttProbe), "must be a defined enum value");
        OptionCheck.PositiveUpTo(365, RttProbeInterval, Record + nameof(RttProbeInterval));
        OptionCheck.Require(MaxRtt is null || MaxRtt > TimeSpan.Zero, Record + nameof(MaxRtt), "must be positive or null");
        OptionCheck.Require(
            PurgeAfter > AnnounceInterval * (1 + AnnounceJitter),
            Record + nameof(PurgeAfter),
            "must be longer than AnnounceInterval × (1 + AnnounceJitter), or running peers expire from the catalog");
        OptionCheck.Require(
            DhtPollInterval >= TimeSpan.FromSeconds(1) && DhtPollInterval <= TimeSpan.FromHours(1),
            Record + nameof(DhtPollInterval),
            "must be between 1 s and 1 h");
        OptionCheck.Require(
            DhtPublishInterval >= TimeSpan.FromSeconds(10) && DhtPublishInterval <= TimeSpan.FromMinutes(10),
            Record + nameof(DhtPublishInterval),
            "must be between 10 s and 10 min");
        OptionCheck.Require(Gossip is not null, Record + nameof(Gossip), "must not be null");
        Gossip!.Validate(); // checked by the line before
    }
}
