using System.Collections.Immutable;
using Mosaik.Discovery.Gossip;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>Options for peer discovery. They are validated when the node starts.</summary>
public sealed record DiscoveryOptions
{
    /// <summary>
    /// The number of events that are buffered for a slow subscriber before the oldest are dropped. It must be at least
    /// 1. The default is 100.
    /// </summary>
    public int EventsBacklog { get; init; } = 100;

    /// <summary>
    /// The seed nodes to contact at startup. A <see cref="PeerId"/> converts implicitly to an address. The default is
    /// empty.
    /// </summary>
    public ImmutableArray<EndpointAddress> BootstrapPeers { get; init; } = [];

    /// <summary>The tags that this node has at startup. Peers use tags to select nodes. The default is empty.</summary>
    public ImmutableArray<Tag> Tags { get; init; } = [];

    /// <summary>
    /// The time to live (TTL) of a peer entry. An entry that is not refreshed within this time expires and is removed
    /// from the catalog. The default is 5 minutes.
    /// </summary>
    public TimeSpan PurgeAfter { get; init; } = TimeSpan.FromSeconds(300);

    /// <summary>
    /// The maximum clock skew between nodes. This node ignores the announcements and leave notifications of a peer
    /// whose clock differs by more. The default is 50 seconds.
    /// </summary>
    public TimeSpan MaxTimeDrift { get; init; } = TimeSpan.FromSeconds(50);

    /// <summary>
    /// The average interval at which this node announces its peer entry as a keep-alive. The default is 15 seconds.
    /// </summary>
    public TimeSpan AnnounceInterval { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The random variation of <see cref="AnnounceInterval"/>, from 0 to 1. Each interval is multiplied by a factor
    /// between 1 − jitter and 1 + jitter. The default is 0.5.
    /// </summary>
    public double AnnounceJitter { get; init; } = 0.5;

    /// <summary>
    /// How long a stopping node waits for its leave notification to propagate, from 0 to 60 seconds. A node without
    /// gossip neighbors does not wait, and <see cref="NetworkOptions.ShutdownTimeout"/> also limits the wait. The
    /// default is 500 ms.
    /// </summary>
    public TimeSpan GracefulDepartureWindow { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Which peers this node pings to measure their round-trip time. The default is <see cref="RttProbe.WhenNeeded"/>.
    /// </summary>
    public RttProbe RttProbe { get; init; } = RttProbe.WhenNeeded;

    /// <summary>
    /// The average interval between pings of a peer. Each interval is multiplied by a random factor between 0.5 and
    /// 1.5. The default is 30 seconds.
    /// </summary>
    public TimeSpan RttProbeInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The maximum smoothed round-trip time. Slower peers are hidden from the catalog's peer queries, and peers that
    /// have not been measured are included. Null (the default) means no limit.
    /// </summary>
    public TimeSpan? MaxRtt { get; init; }

    /// <summary>
    /// How often a node without gossip neighbors polls the DHT (<see cref="NetworkOptions.DhtNodes"/>) for peers. Random jitter lengthens
    /// the interval by up to a third. The interval is multiplied by 12 when the node has neighbors, or after many polls have found no peer.
    /// The value must be between 1 second and 1 hour. The default is 5 seconds.
    /// </summary>
    public TimeSpan DhtPollInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often a node republishes its address in the shared DHT record. The node also republishes when its address changes or when the
    /// record no longer lists the node. With <see cref="DhtScheme.SlotChain"/>, the node republishes only when it is no longer listed. The
    /// interval must be between 10 seconds and 10 minutes, because a listing expires after 15 minutes. The default is 5 minutes.
    /// </summary>
    public TimeSpan DhtPublishInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Options for the gossip protocol that propagates announcements. <see cref="GossipOptions.MaxMessageSize"/> must
    /// be the same on all nodes.
    /// </summary>
    public GossipOptions Gossip { get; init; } = new();

    /// <summary>
    /// The layout of this node's peer entry, which differs between Rust mosaik 0.3 and 0.4. A fixed layout excludes the peers that cannot
    /// read it. The default is <see cref="EntryLayout.Automatic"/>.
    /// </summary>
    public EntryLayout EntryLayout { get; init; }

    /// <summary>
    /// Whether this node is a read-only observer. An observer downloads other nodes' catalogs, but does not join gossip or share peer
    /// entries.
    /// </summary>
    internal bool IsObserver { get; init; }

    internal long PurgeAfterMs => (long)PurgeAfter.TotalMilliseconds;

    internal long MaxTimeDriftMs => (long)MaxTimeDrift.TotalMilliseconds;

    /// <summary>
    /// The maximum age of the local peer entry's timestamp when the entry is announced. The limit is well below <see cref="MaxTimeDrift"/>,
    /// because peers may be configured to tolerate less clock skew.
    /// </summary>
    internal long MaxAnnouncedAgeMs => Math.Min(5_000, MaxTimeDriftMs / 2);

    private const string NamePrefix = nameof(DiscoveryOptions) + ".";

    /// <summary>Throws if an option is invalid.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid.</exception>
    internal void Validate()
    {
        OptionCheck.Require(EventsBacklog >= 1, NamePrefix + nameof(EventsBacklog), "must be at least 1");
        OptionCheck.Require(
            !BootstrapPeers.IsDefault && BootstrapPeers.All(static p => p is not null),
            NamePrefix + nameof(BootstrapPeers),
            "must not contain null");
        OptionCheck.Require(!Tags.IsDefault, NamePrefix + nameof(Tags), "must be initialized; use an empty array for no tags");
        OptionCheck.RequirePositiveUpToDays(365, PurgeAfter, NamePrefix + nameof(PurgeAfter));
        OptionCheck.RequirePositiveUpToDays(365, MaxTimeDrift, NamePrefix + nameof(MaxTimeDrift));
        OptionCheck.RequirePositiveUpToDays(365, AnnounceInterval, NamePrefix + nameof(AnnounceInterval));
        OptionCheck.Require(AnnounceJitter is >= 0 and <= 1, NamePrefix + nameof(AnnounceJitter), "must be between 0 and 1");
        OptionCheck.Require(
            GracefulDepartureWindow >= TimeSpan.Zero && GracefulDepartureWindow <= TimeSpan.FromMinutes(1),
            NamePrefix + nameof(GracefulDepartureWindow),
            "must be between 0 s and 60 s");
        OptionCheck.Require(Enum.IsDefined(RttProbe), NamePrefix + nameof(RttProbe), "must be a defined enum value");
        OptionCheck.RequirePositiveUpToDays(365, RttProbeInterval, NamePrefix + nameof(RttProbeInterval));
        OptionCheck.Require(MaxRtt is null || MaxRtt > TimeSpan.Zero, NamePrefix + nameof(MaxRtt), "must be positive or null");
        OptionCheck.Require(
            PurgeAfter > AnnounceInterval * (1 + AnnounceJitter),
            NamePrefix + nameof(PurgeAfter),
            "must be longer than AnnounceInterval × (1 + AnnounceJitter), or running peers expire from the catalog");
        OptionCheck.Require(
            DhtPollInterval >= TimeSpan.FromSeconds(1) && DhtPollInterval <= TimeSpan.FromHours(1),
            NamePrefix + nameof(DhtPollInterval),
            "must be between 1 s and 1 h");
        OptionCheck.Require(
            DhtPublishInterval >= TimeSpan.FromSeconds(10) && DhtPublishInterval <= TimeSpan.FromMinutes(10),
            NamePrefix + nameof(DhtPublishInterval),
            "must be between 10 s and 10 min");
        OptionCheck.Require(Enum.IsDefined(EntryLayout), NamePrefix + nameof(EntryLayout), "must be a defined enum value");
        OptionCheck.Require(Gossip is not null, NamePrefix + nameof(Gossip), "must not be null");
        Gossip!.Validate(); // not null: checked above
    }
}
