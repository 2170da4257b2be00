using System.Collections.Immutable;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// The protocols of a node, with everything about them that belongs to the wire: names, frame limits, deadlines and
/// connection limits (docs/protocol/links.md). The one place for these numbers.
/// </summary>
/// <remarks>Only primary names are dialled; all names are accepted with the same handler.</remarks>
internal sealed class WireProtocol
{
    private WireProtocol(string name, string alpn, params ImmutableArray<string> alsoAccepted)
    {
        Name = name;
        Alpn = alpn;
        AcceptedAlpn = [alpn, .. alsoAccepted];
    }

    /// <summary>What happens to an inbound connection above the limit of its peer.</summary>
    internal enum Overflow
    {
        /// <summary>It is closed at once.</summary>
        Refuse,

        /// <summary>
        /// It waits for another one to end; the wait counts against its deadline.
        /// </summary>
        Wait,

        /// <summary>It takes the place of the peer's oldest one.</summary>
        ReplaceOldest,
    }

    /// <summary>Gossip: no link, but unidirectional streams.</summary>
    public static WireProtocol Announce { get; } =
        new("announce", "/mosaik/discovery/announce/1.0", "/mosaik/announce")
        {
            MaxInboundPayload = 4096,
            ConnectionsPerPeer = 4,
            WhenFull = Overflow.ReplaceOldest,
            RefusalCode = CloseCode.None,
        };

    /// <summary>Exchange of whole catalogs.</summary>
    public static WireProtocol Sync { get; } =
        new("sync", "/mosaik/discovery/sync/1.0", "/mosaik/catalog-sync")
        {
            MaxInboundPayload = 64 * MiB,
            FirstMessageDeadline = TimeSpan.FromSeconds(10),
            ConnectionsPerPeer = 2,
            ConnectionsInTotal = 16,
            WhenFull = Overflow.Wait,
        };

    /// <summary>Liveness and a fresh entry.</summary>
    public static WireProtocol Ping { get; } =
        new("ping", "/mosaik/discovery/ping/1.0")
        {
            MaxInboundPayload = 256 * 1024,
            ConnectionsPerPeer = 2,
            ConnectionsInTotal = 64,
            WhenFull = Overflow.Wait,
        };

    /// <summary>Data streams. The limit is that of the handshake; a stream sets its own for datums.</summary>
    public static WireProtocol Streams { get; } =
        new("streams", "/mosaik/streams/1.0")
        {
            MaxInboundPayload = 4096,
            ConnectionsPerPeer = 256,
            RefusalCode = CloseCode.NoCapacity,
        };

    /// <summary>
    /// Groups. The limit is that of the handshake; an established bond sets its own. Two connections per peer are meant
    /// per group: the groups acceptor counts those, here is the bound for all groups of a peer together.
    /// </summary>
    public static WireProtocol Groups { get; } =
        new("groups", "/mosaik/groups/1")
        {
            MaxInboundPayload = 4 * MiB,
            ViolationCode = CloseCode.InvalidHandshake,
            TimeoutCode = CloseCode.Timeout,
            FirstMessageDeadline = TimeSpan.FromSeconds(2),
            ConnectionsPerPeer = 256,
        };

    /// <summary>Links of <see cref="Groups"/> as the streams of one connection. Rust nodes do not have it.</summary>
    public static WireProtocol SharedGroups { get; } =
        new("shared groups", "/mosaik/groups/shared/1")
        {
            ConnectionsPerPeer = 16,
        };

    /// <summary>What a node tells about its work, for those who watch the network. Rust nodes do not have it.</summary>
    public static WireProtocol Figures { get; } =
        new("figures", "/mosaik/figures/1")
        {
            MaxInboundPayload = 256 * 1024,
            ConnectionsPerPeer = 4,
            ConnectionsInTotal = 512, // while a network is watched, all partners of a node ask it too
        };

    /// <summary>An operator's requests to recover or export groups. Rust nodes do not have it.</summary>
    public static WireProtocol Cluster { get; } =
        new("cluster", "/mosaik/cluster/1")
        {
            MaxInboundPayload = 64 * MiB, // a reply may hold the largest item of a collection; the handler limits requests
            ConnectionsPerPeer = 4,
            ConnectionsInTotal = 16,
            WhenFull = Overflow.Wait,
        };

    /// <summary>To which traces the commands of groups belong. Rust nodes do not have it.</summary>
    public static WireProtocol Traces { get; } =
        new("traces", "/mosaik/traces/1")
        {
            MaxInboundPayload = 64 * 1024,
            ConnectionsPerPeer = 2,
            ConnectionsInTotal = 256,
            WhenFull = Overflow.ReplaceOldest,
        };

    /// <summary>
    /// Tells a node where it is seen: no link, for the answer is the reason of the close. Rust nodes do not have it.
    /// </summary>
    public static WireProtocol Address { get; } =
        new("address", "/mosaik/address/1")
        {
            ConnectionsPerPeer = 2,
            ConnectionsInTotal = 64,
        };

    /// <summary>All of them. Of those that a peer offers the first one here is taken.</summary>
    public static ImmutableArray<WireProtocol> All { get; } = [Announce, Sync, Ping, Streams, SharedGroups, Groups, Figures, Traces, Address, Cluster];

    private const int MiB = 1024 * 1024;

    /// <summary>Short name for logs and metrics.</summary>
    public string Name { get; }

    /// <summary>The primary name, the only one that is dialled.</summary>
    public string Alpn { get; }

    /// <summary>All names under which the protocol is accepted, the primary one first.</summary>
    public ImmutableArray<string> AcceptedAlpn { get; }

    /// <summary>Largest payload of the first message of either side.</summary>
    public int MaxInboundPayload { get; private init; }

    /// <summary>How long the acceptor waits for the stream and the first message.</summary>
    public TimeSpan FirstMessageDeadline { get; private init; } = TimeSpan.FromSeconds(5);

    /// <summary>Inbound connections of one peer.</summary>
    public int ConnectionsPerPeer { get; private init; }

    /// <summary>Inbound connections of all peers.</summary>
    public int ConnectionsInTotal { get; private init; } = int.MaxValue;

    /// <summary>What happens above <see cref="ConnectionsPerPeer"/> and <see cref="ConnectionsInTotal"/>.</summary>
    public Overflow WhenFull { get; private init; }

    /// <summary>Closes a link whose peer breaks the framing or sends what cannot be decoded.</summary>
    public CloseCode ViolationCode { get; private init; } = CloseCode.ProtocolViolation;

    /// <summary>Closes a link whose deadline has expired.</summary>
    public CloseCode TimeoutCode { get; private init; } = CloseCode.Cancelled;

    /// <summary>Closes a connection that is refused because of a limit.</summary>
    public CloseCode RefusalCode { get; private init; } = CloseCode.Cancelled;

    /// <summary>Whether the application has made it.</summary>
    public bool IsOwn { get; private init; }

    /// <summary>A protocol of the application, which chooses its numbers.</summary>
    public static WireProtocol Own(
        string alpn, int maxPayload, int connectionsPerPeer = 0, int connectionsInTotal = 0, params ImmutableArray<string> alsoAccepted) =>
        new(alpn, alpn, alsoAccepted)
        {
            IsOwn = true,
            MaxInboundPayload = maxPayload,
            ConnectionsPerPeer = connectionsPerPeer,
            ConnectionsInTotal = connectionsInTotal,
            RefusalCode = CloseCode.NoCapacity,
        };

    /// <inheritdoc/>
    public override string ToString() => Name;
}
