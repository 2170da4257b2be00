using Microsoft.Extensions.Logging;
using Mosaik.Mainline;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>Log messages of discovery, event ids 2000–2999.</summary>
/// <remarks>An explicit <c>EventName</c> keeps the logged name of an event independent of its method's name.</remarks>
internal static partial class DiscoveryLog
{
    [LoggerMessage(2001, LogLevel.Information, "Discovered {Peer}")]
    public static partial void Discovered(ILogger logger, PeerEntry peer);

    [LoggerMessage(2002, LogLevel.Debug, "Updated the peer entry of {Peer}")]
    public static partial void Updated(ILogger logger, PeerEntry peer);

    [LoggerMessage(2003, LogLevel.Information, "Peer {Peer:N} left the network or its peer entry expired")]
    public static partial void Departed(ILogger logger, PeerId peer);

    [LoggerMessage(2004, LogLevel.Warning,
        "The clock of {Peer:N} is {Difference} that of this node. Nodes ignore each other when the clock skew exceeds {Limit}. "
        + "Synchronize both clocks with NTP.")]
    public static partial void ClocksDiffer(ILogger logger, PeerId peer, string difference, string limit);

    [LoggerMessage(2005, LogLevel.Warning,
        "Ignored {Count} peer entries sent by {Peer:N} that {Problem} ({Suppressed} similar messages suppressed)")]
    public static partial void InvalidEntries(ILogger logger, int count, PeerId peer, string problem, int suppressed);

    [LoggerMessage(2006, LogLevel.Debug, "Synced catalogs with {Peer:N}: {Changed} peer entries are new or updated, {Known} are known")]
    public static partial void Synced(ILogger logger, PeerId peer, int changed, int known);

    [LoggerMessage(2007, LogLevel.Debug, "Catalog sync with {Peer:N} failed: {Problem}")]
    public static partial void SyncFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2008, LogLevel.Warning,
        "Ignoring {Peer:N}, which belongs to another network. If it should join, give both nodes the same network name.")]
    public static partial void DifferentNetwork(ILogger logger, PeerId peer);

    [LoggerMessage(2009, LogLevel.Information,
        "Peers considered this node's entry outdated, because an earlier run had a clock that was ahead. The node "
        + "announced itself again with a newer version.", EventName = "Overtaken")]
    public static partial void SupersededEarlierRun(ILogger logger);

    [LoggerMessage(2010, LogLevel.Error,
        "Another process at {EndPoint} uses this node's identity. This node started first and keeps working. Give "
        + "each process its own secret key.", EventName = "IdentityShared")]
    public static partial void NewerDuplicateFound(ILogger logger, string endPoint);

    [LoggerMessage(2011, LogLevel.Debug,
        "Served a catalog sync for {Peer:N}: {Changed} peer entries are new or updated, {Known} are known")]
    public static partial void Served(ILogger logger, PeerId peer, int changed, int known);

    [LoggerMessage(2012, LogLevel.Debug, "Stopped serving {Protocol} for {Peer:N}: {Problem}")]
    public static partial void ServingEnded(ILogger logger, string protocol, PeerId peer, string problem);

    [LoggerMessage(2013, LogLevel.Debug, "Ping of {Peer:N} failed: {Problem}")]
    public static partial void PingFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2014, LogLevel.Warning,
        "Dropped an announcement forwarded by {Peer:N}: {Problem} ({Suppressed} similar messages suppressed)")]
    public static partial void InvalidAnnouncement(ILogger logger, PeerId peer, string problem, int suppressed);

    [LoggerMessage(2015, LogLevel.Warning,
        "This node could not keep up with gossip announcements and missed {Count}. It will recover them with a catalog sync.")]
    public static partial void GossipLagged(ILogger logger, long count);

    [LoggerMessage(2016, LogLevel.Warning, "The subscription to gossip announcements stopped unexpectedly. Subscribing again.")]
    public static partial void TopicEnded(ILogger logger);

    [LoggerMessage(2017, LogLevel.Debug, "An announcement was not sent: {Problem}")]
    public static partial void AnnouncingFailed(ILogger logger, string problem);

    [LoggerMessage(2018, LogLevel.Warning,
        "This node's peer entry (tags, streams, groups, tickets) uses {Length} of the {Limit} bytes that fit into a "
        + "gossip announcement. If it outgrows the limit, its changes will propagate more slowly.")]
    public static partial void NearlyOversized(ILogger logger, int length, int limit);

    [LoggerMessage(2019, LogLevel.Warning,
        "This node's peer entry (tags, streams, groups, tickets) is {Length} bytes, but a gossip announcement holds only {Limit}, "
        + "so its changes propagate more slowly. The entry cannot grow beyond {Most} bytes. Use fewer collections, tags and "
        + "streams, or shorter tickets.")]
    public static partial void Oversized(ILogger logger, int length, int limit, int most);

    [LoggerMessage(2020, LogLevel.Debug, "Leaving the network: sending a leave notification to {Neighbors} gossip neighbors")]
    public static partial void Leaving(ILogger logger, int neighbors);

    [LoggerMessage(2021, LogLevel.Warning, "The system clock jumped {Difference} {Direction}. This node is announcing itself again.", EventName = "ClockSet")]
    public static partial void ClockJumped(ILogger logger, string difference, string direction);

    [LoggerMessage(2023, LogLevel.Error,
        "Another process at {EndPoint} uses this node's identity. That process started first, so this node stays out of groups. "
        + "Give each process its own secret key.", EventName = "IdentityTaken")]
    public static partial void OlderDuplicateFound(ILogger logger, string endPoint);

    [LoggerMessage(2024, LogLevel.Information, "The other process that used this node's identity is gone", EventName = "IdentityFree")]
    public static partial void DuplicateGone(ILogger logger);

    [LoggerMessage(EventId = 2022, Message = "Cannot reach {Peer:N}, a configured peer. This node keeps retrying. {Problem}", EventName = "NotReached")]
    public static partial void ConfiguredPeerUnreachable(ILogger logger, LogLevel level, PeerId peer, string problem);

    [LoggerMessage(2025, LogLevel.Information, "This node publishes its peer entry in layout {Layout}, to match the versions of its peers")]
    public static partial void LayoutChanged(ILogger logger, EntryLayout layout);

    [LoggerMessage(2026, LogLevel.Warning, "A peer has an incompatible version. {Problem} ({Suppressed} similar messages suppressed)")]
    public static partial void IncompatibleVersion(ILogger logger, string problem, long suppressed);

    [LoggerMessage(2030, LogLevel.Debug, "mDNS discovery found {Peer:N} at {Addresses}", EventName = "FoundNearby")]
    public static partial void MdnsPeerFound(ILogger logger, PeerId peer, string addresses);

    [LoggerMessage(2031, LogLevel.Debug, "Started mDNS discovery on the local network", EventName = "SearchingNearby")]
    public static partial void MdnsStarted(ILogger logger);

    [LoggerMessage(2036, LogLevel.Warning,
        "MdnsInterfaces contains {Missing}, but no network interface currently has that name. Available interfaces: {Names}")]
    public static partial void NoSuchInterface(ILogger logger, string missing, string names);

    [LoggerMessage(2033, LogLevel.Warning, "DHT discovery is unavailable: {Problem}", EventName = "NoDht")]
    public static partial void DhtUnavailable(ILogger logger, string problem);

    [LoggerMessage(2034, LogLevel.Warning,
        "No DHT node responds. This node keeps retrying. Check DhtNodes, and that the firewall allows outbound UDP.")]
    public static partial void DhtNotReached(ILogger logger);

    [LoggerMessage(2035, LogLevel.Debug, "Published {Count} nodes in the DHT: {Result}")]
    public static partial void PublishedInDht(ILogger logger, int count, PutResult result);

    [LoggerMessage(2032, LogLevel.Warning,
        "mDNS discovery is unavailable: {Problem}. Check whether another program binds UDP port 5353 exclusively. "
        + "This node retries every minute.", EventName = "NotSearchingNearby")]
    public static partial void MdnsUnavailable(ILogger logger, string problem);

    [LoggerMessage(2050, LogLevel.Warning,
        "This node has a tag that is an empty string, which is treated as a distinct tag. Check for a missing configuration value.")]
    public static partial void EmptyTag(ILogger logger);
}
