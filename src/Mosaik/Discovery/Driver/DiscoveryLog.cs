using Microsoft.Extensions.Logging;
using Mosaik.Mainline;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>Log messages of discovery, event ids 2000–2999.</summary>
internal static partial class DiscoveryLog
{
    [LoggerMessage(2001, LogLevel.Information, "Discovered {Peer}")]
    public static partial void Discovered(ILogger logger, PeerEntry peer);

    [LoggerMessage(2002, LogLevel.Debug, "Updated {Peer}")]
    public static partial void Updated(ILogger logger, PeerEntry peer);

    [LoggerMessage(2003, LogLevel.Information, "Departed {Peer:N}")]
    public static partial void Departed(ILogger logger, PeerId peer);

    [LoggerMessage(2004, LogLevel.Warning,
        "The clock of {Peer:N} is {Difference} that of this node: beyond {Limit} they do not hear each other. Set both by a "
        + "time server (NTP)")]
    public static partial void ClocksDiffer(ILogger logger, PeerId peer, string difference, string limit);

    [LoggerMessage(2005, LogLevel.Warning,
        "Ignored {Count} entries sent by {Peer:N} that {Problem} ({Suppressed} more since the last line)")]
    public static partial void InvalidEntries(ILogger logger, int count, PeerId peer, string problem, int suppressed);

    [LoggerMessage(2006, LogLevel.Debug, "Synced catalogs with {Peer:N}: {Changed} new or updated, {Known} known")]
    public static partial void Synced(ILogger logger, PeerId peer, int changed, int known);

    [LoggerMessage(2007, LogLevel.Debug, "Catalog sync with {Peer:N} failed: {Problem}")]
    public static partial void SyncFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2008, LogLevel.Warning, "{Peer:N} belongs to another network and is ignored: was it started with another name?")]
    public static partial void DifferentNetwork(ILogger logger, PeerId peer);

    [LoggerMessage(2009, LogLevel.Information,
        "An earlier run of this node had a clock that was ahead, so others took this one for older: announced it anew")]
    public static partial void Overtaken(ILogger logger);

    [LoggerMessage(2010, LogLevel.Error,
        "Another process at {EndPoint} uses this identity: give each its own secret key. This one was there first and goes on")]
    public static partial void IdentityShared(ILogger logger, string endPoint);

    [LoggerMessage(2011, LogLevel.Debug, "Served a catalog sync for {Peer:N}: {Changed} new or updated, {Known} known")]
    public static partial void Served(ILogger logger, PeerId peer, int changed, int known);

    [LoggerMessage(2012, LogLevel.Debug, "Serving {Protocol} for {Peer:N} ended: {Problem}")]
    public static partial void ServingEnded(ILogger logger, string protocol, PeerId peer, string problem);

    [LoggerMessage(2013, LogLevel.Debug, "Ping of {Peer:N} failed: {Problem}")]
    public static partial void PingFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2014, LogLevel.Warning,
        "Dropped an announcement passed on by {Peer:N}: {Problem} ({Suppressed} more since the last line)")]
    public static partial void InvalidAnnouncement(ILogger logger, PeerId peer, string problem, int suppressed);

    [LoggerMessage(2015, LogLevel.Warning, "Fell behind the announcements: {Count} are lost, a sync makes up for them")]
    public static partial void GossipLagged(ILogger logger, long count);

    [LoggerMessage(2016, LogLevel.Warning, "The announcements of the network have ended; subscribing to them again")]
    public static partial void TopicEnded(ILogger logger);

    [LoggerMessage(2017, LogLevel.Debug, "An announcement was not sent: {Problem}")]
    public static partial void AnnouncingFailed(ILogger logger, string problem);

    [LoggerMessage(2018, LogLevel.Warning,
        "What this node tells of itself (tags, streams, groups, tickets) takes {Length} of the {Limit} bytes that can be announced")]
    public static partial void NearlyOversized(ILogger logger, int length, int limit);

    [LoggerMessage(2019, LogLevel.Warning,
        "What this node tells of itself (tags, streams, groups, tickets) takes {Length} bytes, and {Limit} can be announced: "
        + "it spreads more slowly. Beyond {Most} bytes nothing can be added")]
    public static partial void Oversized(ILogger logger, int length, int limit, int most);

    [LoggerMessage(2020, LogLevel.Debug, "Leaving: the departure is announced to {Neighbors} neighbors")]
    public static partial void Leaving(ILogger logger, int neighbors);

    [LoggerMessage(2021, LogLevel.Warning, "The clock of this machine was set {Difference} {Direction}: announcing the node anew")]
    public static partial void ClockSet(ILogger logger, string difference, string direction);

    [LoggerMessage(2023, LogLevel.Error,
        "Another process at {EndPoint} uses this identity: give each its own secret key. That one was there first, so this one "
        + "stays out of groups")]
    public static partial void IdentityTaken(ILogger logger, string endPoint);

    [LoggerMessage(2024, LogLevel.Information, "The other process that used this identity is gone")]
    public static partial void IdentityFree(ILogger logger);

    [LoggerMessage(2022, LogLevel.Warning, "Cannot reach {Peer:N}, which this node was told to contact; trying again. {Problem}")]
    public static partial void NotReached(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2030, LogLevel.Debug, "Heard of {Peer:N} on the local network, at {Addresses}")]
    public static partial void FoundNearby(ILogger logger, PeerId peer, string addresses);

    [LoggerMessage(2031, LogLevel.Debug, "Searching on the local network")]
    public static partial void SearchingNearby(ILogger logger);

    [LoggerMessage(2036, LogLevel.Warning,
        "MdnsInterfaces names {Missing}, and no network interface is called so at the moment. There are {Names}")]
    public static partial void NoSuchInterface(ILogger logger, string missing, string names);

    [LoggerMessage(2033, LogLevel.Warning, "Cannot search in the DHT: {Problem}")]
    public static partial void NoDht(ILogger logger, string problem);

    [LoggerMessage(2034, LogLevel.Warning,
        "No node of the DHT answers; trying again. Does a firewall drop UDP, or are the nodes to begin with wrong?")]
    public static partial void DhtNotReached(ILogger logger);

    [LoggerMessage(2035, LogLevel.Debug, "Published {Count} nodes in the DHT: {Result}")]
    public static partial void PublishedInDht(ILogger logger, int count, PutResult result);

    [LoggerMessage(2032, LogLevel.Warning,
        "Cannot search on the local network: {Problem}. Does another program keep UDP port 5353 to itself? Trying again every minute")]
    public static partial void NotSearchingNearby(ILogger logger, string problem);

    [LoggerMessage(2050, LogLevel.Warning, "A tag of this node is an empty text, which makes it a tag of its own. Is a setting missing?")]
    public static partial void EmptyTag(ILogger logger);
}
