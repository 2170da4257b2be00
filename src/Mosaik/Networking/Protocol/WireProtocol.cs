using System.Collections.Immutable;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Defines each of a node's protocols in one place: ALPN names, frame limits, deadlines and connection limits (docs/protocol/links.md).
/// </summary>
/// <remarks>
/// Most protocols use a <i>link</i>: a connection with one bidirectional stream of messages. Outbound connections use only the primary ALPN
/// name. Inbound connections may use any accepted name, and get the same handler.
/// </remarks>
internal sealed class WireProtocol
{
    private WireProtocol(string name, string alpn, params ImmutableArray<string> alternativeAlpn)
    {
        Name = name;
        Alpn = alpn;
        AcceptedAlpn = [alpn, .. alternativeAlpn];
    }

    /// <summary>The policy for an inbound connection that exceeds a connection limit.</summary>
    internal enum OverflowPolicy
    {
        /// <summary>The connection is closed immediately.</summary>
        Refuse,

        /// <summary>The connection waits for a free slot. The wait counts against its deadline.</summary>
        Wait,

        /// <summary>The connection replaces the peer's oldest connection.</summary>
        ReplaceOldest,
    }

    /// <summary>Gossip. It uses unidirectional streams instead of a link.</summary>
    public static WireProtocol Announce { get; } =
        new("announce", "/mosaik/discovery/announce/1.0", "/mosaik/announce")
        {
            MaxInboundPayload = 4096,
            MaxConnectionsPerPeer = 4,
            ConnectionOverflowPolicy = OverflowPolicy.ReplaceOldest,
            RefusalCode = CloseCode.None,
            ProbePeriod = TimeSpan.Zero, // gossip tries many peers that have left, and needs no particular one
        };

    /// <summary>Exchange of whole catalogs (each node's list of known peers).</summary>
    public static WireProtocol Sync { get; } =
        new("sync", "/mosaik/discovery/sync/1.0", "/mosaik/catalog-sync")
        {
            MaxInboundPayload = 64 * MiB,
            FirstMessageTimeout = TimeSpan.FromSeconds(10),
            ProbePeriod = TimeSpan.FromMinutes(3), // lasts until discovery's next attempt
            MaxConnectionsPerPeer = 2,
            MaxTotalConnections = 16,
            ConnectionOverflowPolicy = OverflowPolicy.Wait,
        };

    /// <summary>Checks that a peer is alive and fetches its current peer entry.</summary>
    public static WireProtocol Ping { get; } =
        new("ping", "/mosaik/discovery/ping/1.0")
        {
            MaxInboundPayload = 256 * 1024,
            ProbePeriod = null,
            MaxConnectionsPerPeer = 2,
            MaxTotalConnections = 64,
            ConnectionOverflowPolicy = OverflowPolicy.Wait,
        };

    /// <summary>Data streams. The payload limit applies to the handshake; each stream sets its own limit for messages.</summary>
    public static WireProtocol Streams { get; } =
        new("streams", "/mosaik/streams/1.0")
        {
            MaxInboundPayload = 4096,
            MaxConnectionsPerPeer = 1024, // includes handshakes; SubscriptionLimits restricts the subscriptions
            HasNoLimitWithKey = true,
            RefusalCode = CloseCode.NoCapacity,
        };

    /// <summary>
    /// Connections between group members (bonds). The payload limit applies only to the handshake. The connection limit covers all of a
    /// peer's groups combined; the group acceptor separately enforces a limit of two connections per peer and group.
    /// </summary>
    public static WireProtocol Groups { get; } =
        new("groups", "/mosaik/groups/1")
        {
            MaxInboundPayload = 4 * MiB,
            ViolationCode = CloseCode.InvalidHandshake,
            TimeoutCode = CloseCode.Timeout,
            FirstMessageTimeout = TimeSpan.FromSeconds(2),
            MaxConnectionsPerPeer = 256,
        };

    /// <summary>Multiplexes <see cref="Groups"/> links over one connection. Rust nodes do not support it.</summary>
    public static WireProtocol SharedGroups { get; } =
        new("shared groups", "/mosaik/groups/shared/1")
        {
            MaxConnectionsPerPeer = 16,
        };

    /// <summary>Status reports for monitoring tools. Rust nodes do not support it.</summary>
    public static WireProtocol Status { get; } =
        new("figures", "/mosaik/figures/1")
        {
            MaxInboundPayload = 256 * 1024,
            MaxConnectionsPerPeer = 4,
            MaxTotalConnections = 512, // during monitoring, every active peer also queries this node
        };

    /// <summary>An operator's requests to recover or export groups. Rust nodes do not support it.</summary>
    public static WireProtocol Cluster { get; } =
        new("cluster", "/mosaik/cluster/1")
        {
            MaxInboundPayload = 64 * MiB, // a response may hold the largest item of a collection; the handler has its own request limit
            ProbePeriod = null,
            MaxConnectionsPerPeer = 4,
            MaxTotalConnections = 16,
            ConnectionOverflowPolicy = OverflowPolicy.Wait,
        };

    /// <summary>Propagates the trace context of group commands. Rust nodes do not support it.</summary>
    public static WireProtocol Traces { get; } =
        new("traces", "/mosaik/traces/1")
        {
            MaxInboundPayload = 64 * 1024,
            MaxConnectionsPerPeer = 2,
            MaxTotalConnections = 256,
            ConnectionOverflowPolicy = OverflowPolicy.ReplaceOldest,
        };

    /// <summary>
    /// Address discovery: the server returns the client's observed address as the close reason, without opening a link. Rust nodes do not
    /// support it.
    /// </summary>
    public static WireProtocol Address { get; } =
        new("address", "/mosaik/address/1")
        {
            MaxConnectionsPerPeer = 2,
            MaxTotalConnections = 64,
        };

    /// <summary>One function call from or to a Rust node. Each function sets its own payload limit.</summary>
    public static WireProtocol Functions { get; } =
        new("functions", "/mosaik/functions/1.0")
        {
            MaxConnectionsPerPeer = 1024,
            MaxTotalConnections = 4096,
            RefusalCode = new CloseCode(11509),
        };

    /// <summary>All function calls from one node to another. Rust nodes do not support it.</summary>
    public static WireProtocol SharedFunctions { get; } =
        new("shared functions", "/mosaik/functions/shared/1")
        {
            MaxConnectionsPerPeer = 16,
        };

    /// <summary>
    /// The requests of a work queue's client. The payload limit applies only to the handshake. Rust nodes do not support the protocol.
    /// </summary>
    public static WireProtocol QueueClients { get; } =
        new("queue clients", "/mosaik/jobs/client/1")
        {
            MaxInboundPayload = 64 * 1024,
            MaxConnectionsPerPeer = 256, // one for each queue
            MaxTotalConnections = 2048,
            RefusalCode = CloseCode.NoCapacity,
        };

    /// <summary>All built-in protocols, in order of preference for ALPN negotiation.</summary>
    public static ImmutableArray<WireProtocol> All { get; } =
        [Announce, Sync, Ping, Streams, SharedGroups, Groups, Status, Traces, Address, Cluster, SharedFunctions, Functions, QueueClients];

    private const int MiB = 1024 * 1024;

    /// <summary>Short name for logs and metrics.</summary>
    public string Name { get; }

    /// <summary>The primary name, which outbound connections use.</summary>
    public string Alpn { get; }

    /// <summary>All names under which the protocol is accepted, the primary one first.</summary>
    public ImmutableArray<string> AcceptedAlpn { get; }

    /// <summary>The maximum payload length of the first message in each direction.</summary>
    public int MaxInboundPayload { get; private init; }

    /// <summary>How long the acceptor waits for the stream and the first message.</summary>
    public TimeSpan FirstMessageTimeout { get; private init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a connection attempt makes the node probe a silent peer. Null means that the attempt does not wait for a silent peer, because
    /// an application or an operator has asked for it.
    /// </summary>
    public TimeSpan? ProbePeriod { get; private init; } = TimeSpan.FromSeconds(10);

    /// <summary>The limit on inbound connections from one peer.</summary>
    public int MaxConnectionsPerPeer { get; private init; }

    /// <summary>Whether a peer that has proved the network key is exempt from <see cref="MaxConnectionsPerPeer"/>.</summary>
    public bool HasNoLimitWithKey { get; private init; }

    /// <summary>The limit on inbound connections from all peers.</summary>
    public int MaxTotalConnections { get; private init; } = int.MaxValue;

    public OverflowPolicy ConnectionOverflowPolicy { get; private init; }

    /// <summary>The close code for an invalid frame or an undecodable message.</summary>
    public CloseCode ViolationCode { get; private init; } = CloseCode.ProtocolViolation;

    /// <summary>The close code for an expired deadline.</summary>
    public CloseCode TimeoutCode { get; private init; } = CloseCode.Cancelled;

    /// <summary>The close code for a connection that exceeds a limit.</summary>
    public CloseCode RefusalCode { get; private init; } = CloseCode.Cancelled;

    public bool IsCustom { get; private init; }

    // Defines an application's protocol. A client leaves the inbound connection limits at 0, because it accepts no connections.
    public static WireProtocol CreateCustom(
        string alpn, int maxPayload, int maxConnectionsPerPeer = 0, int maxTotalConnections = 0, params ImmutableArray<string> alternativeAlpn) =>
        new(alpn, alpn, alternativeAlpn)
        {
            IsCustom = true,
            ProbePeriod = null,
            MaxInboundPayload = maxPayload,
            MaxConnectionsPerPeer = maxConnectionsPerPeer,
            MaxTotalConnections = maxTotalConnections,
            RefusalCode = CloseCode.NoCapacity,
        };

    public override string ToString() => Name;
}
