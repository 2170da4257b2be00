using System.Diagnostics.Metrics;
using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Keeping;
using Mosaik.Mainline;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Streams;

namespace Mosaik;

/// <summary>
/// Settings of one <see cref="Network"/>. Immutable; every property has its default here.
/// </summary>
public sealed record NetworkOptions
{
    /// <summary>
    /// What people call this node, in up to 64 characters; null = as its host is called. It proves nothing, and need not be unique. A node that is
    /// given one asks those that it works with for theirs, and has them in its log.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>The node's identity; null = that in <see cref="DataDirectory"/>, or a fresh one. Long-lived nodes keep theirs.</summary>
    public SecretKey? SecretKey { get; init; }

    /// <summary>
    /// The password of the network, the same on all its nodes: at least 16 characters that nobody can guess. Both ends of every connection
    /// prove it before anything else is said. Null (the default): whoever knows the name and an address is let in, as Rust nodes need it.
    /// </summary>
    public string? Key { get; init; }

    /// <summary>While <see cref="Key"/> is being changed node by node: the one before, which counts as well.</summary>
    public string? PreviousKey { get; init; }

    /// <summary>
    /// The number of voters: groups and collections without an explicit <see cref="Safety"/> use <see cref="Safety.Majority(int)"/> with it.
    /// Set it on all nodes; it can change later. With null (the default) they use <see cref="Safety.Available"/>.
    /// </summary>
    public int? Replicas { get; init; }

    /// <summary>
    /// The failure domain in which this node runs, such as an availability zone or a rack. Groups with a fixed number of voters spread them
    /// over the zones of their members. Zones are compared as exact text. Null (the default) means that the zone is unknown.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>
    /// How the application's collections, caches, streams, broadcasts and groups serialize their values if their options name no format.
    /// The default is <see cref="DatumFormat.Postcard"/>. It must be the same on all nodes, and it does not affect what the library and its
    /// integration packages store or send for their own purposes.
    /// </summary>
    public DatumFormat Format { get; init; } = DatumFormat.Postcard;

    /// <summary>
    /// Where the node keeps its identity, its groups and its collections; null (the default) = in memory. A directory on a local file
    /// system, for this node alone; it is made if it is missing.
    /// </summary>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// Relays through which nodes reach each other where no direct way exists, as between two routers. A relay sees which nodes talk
    /// to each other, and when, but nothing of what they say. <see cref="RelayMode.Disabled"/> by default: no relay is contacted.
    /// </summary>
    public RelayMode Relay { get; init; } = RelayMode.Disabled;

    /// <summary>What private relays of <see cref="Relay"/> want to see; null = nothing. Relays of peers never get it.</summary>
    public string? RelayToken { get; init; }

    /// <summary>
    /// Whether everything goes through relays: the node opens no UDP port for its peers, shows them no address of its own and uses
    /// none of theirs. Needs <see cref="Relay"/>, and peers that use relays, too.
    /// </summary>
    public bool RelayOnly { get; init; }

    /// <summary>
    /// Whether the node asks its router to forward a port to it, by PCP, NAT-PMP or UPnP. Only a node with <see cref="Relay"/> does, and only
    /// once others have seen it at an address that is not its own. The port is given back at the end.
    /// </summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>
    /// Whether the node and a relayed peer guess a port, if the router of one gives each destination another one. That takes up to 2,048
    /// small datagrams to the peer's router, which a firewall may report as a scan.
    /// </summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>Addresses to bind, each of them; empty = all interfaces and a port chosen by the system.</summary>
    public IReadOnlyList<IPEndPoint> BindAddresses { get; init; } = [];

    /// <summary>
    /// Members for the first contact as settings name them, <c>ID@HOST:PORT</c> each; they count as <see cref="DiscoveryOptions.BootstrapPeers"/>.
    /// The start never waits for the name of a host, and a name is looked up again as long as the node runs: its host may come
    /// later, or move. The node itself may be among them, so that all replicas can have the same list. <c>dns:HOST:PORT</c> names whoever
    /// listens at the addresses of a host, whatever their ids: without a <see cref="Key"/>, who controls the name decides whom the node meets.
    /// </summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>How the node finds its peers.</summary>
    public DiscoveryOptions Discovery { get; init; } = new();

    /// <summary>
    /// Whether nodes of this network find each other on the local network by its name alone, over multicast DNS. Off by default:
    /// everybody on the local network then sees this node's id and addresses.
    /// </summary>
    public bool Mdns { get; init; }

    /// <summary>
    /// Names of the network interfaces on which <see cref="Mdns"/> asks and answers; empty = all but loopback.
    /// </summary>
    public IReadOnlyList<string> MdnsInterfaces { get; init; } = [];

    /// <summary>
    /// Nodes of the Mainline DHT, <c>host:port</c> each, through which nodes of this network find a first peer on the internet by
    /// its name alone. Empty (the default): the DHT is not used. Everybody who knows the name of the network then sees the
    /// addresses of up to 12 of its nodes. <see cref="PublicDhtNodes"/> has some that anybody may use.
    /// </summary>
    public IReadOnlyList<string> DhtNodes { get; init; } = [];

    /// <summary>What the nodes of this network keep in the DHT; the same for all of them.</summary>
    public DhtScheme DhtScheme { get; init; }

    /// <summary>Well-known nodes of the public DHT, for <see cref="DhtNodes"/>. Nothing uses them unless they are set there.</summary>
    public static IReadOnlyList<string> PublicDhtNodes { get; } =
        ["router.bittorrent.com:6881", "dht.transmissionbt.com:6881", "dht.libtorrent.org:25401", "relay.pkarr.org:6881"];

    /// <summary>
    /// How long <see cref="Network.StartAsync(NetworkId, NetworkOptions?, CancellationToken)"/> waits to be online. Zero: it
    /// waits for nobody, and peers are told of a relay when one has answered.
    /// </summary>
    public TimeSpan OnlineTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long leaving may take; what is left then is aborted.</summary>
    public TimeSpan ShutdownTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The only clock the node reads.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>
    /// Where everything of the node runs. With a one-thread scheduler, a virtual clock and a network in memory the
    /// whole node is deterministic (<c>Mosaik.Testing</c>).
    /// </summary>
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    /// <summary>The only source of randomness; must be a cryptographic one outside of tests.</summary>
    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    /// <summary>Where to log; null = nowhere.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Where the meter comes from; null = the process-wide meter <c>Mosaik</c>.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>
    /// Where this node offers its metrics over HTTP in the text format of Prometheus, for programs without OpenTelemetry; null = nowhere.
    /// Everybody who reaches the address can read them. Several networks of a process may name one address. With port 0 the system
    /// chooses one: <see cref="Network.PrometheusEndpoint"/>.
    /// </summary>
    public IPEndPoint? PrometheusEndpoint { get; init; }

    /// <summary>
    /// Whether the node starts although another process has the port of <see cref="PrometheusEndpoint"/>, such as the one that it replaces:
    /// it warns, and takes the port as soon as it is free. By default the start fails.
    /// </summary>
    public bool WaitForPrometheusEndpoint { get; init; }

    /// <summary>
    /// Whether other nodes of the network may ask this one for figures about its streams, groups and collections, as <c>mosaik top</c>
    /// does: rates, positions, sizes, names and events, never content. False: they see what discovery tells.
    /// </summary>
    public bool SharesFigures { get; init; } = true;

    /// <summary>
    /// Whether the environment variable <c>SSLKEYLOGFILE</c> names a file for TLS secrets, with which tools like
    /// Wireshark decrypt a capture. Off by default: that file is enough to read the traffic. While the variable is
    /// set, each dialled connection (of the first 256) has a separate UDP port, so that the tools tell connections
    /// apart, and datagrams are sent one by one, which costs throughput: see <see cref="Quic.QuicOptions.KeyLog"/>.
    /// </summary>
    public bool AllowKeyLogFromEnvironment { get; init; }

    /// <summary>
    /// For those to whom microseconds are worth a core: how long the node keeps looking for the next datagram before it
    /// sleeps. A little more than the usual time between two datums is best; see <see cref="QuicOptions.BusyPolling"/>.
    /// </summary>
    public TimeSpan BusyPolling { get; init; }

    /// <summary>
    /// Bytes of the largest datagram that is sent where the path carries it. The default fits Ethernet; for jumbo frames and
    /// for nodes of one host see <see cref="QuicOptions.MaxDatagramSize"/>.
    /// </summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>
    /// How the node finds out how fast it may send. <see cref="CongestionControl.Bbr"/> keeps the rate on long ways that lose
    /// packets; peers need not have the same.
    /// </summary>
    public CongestionControl CongestionControl { get; init; }

    /// <summary>Settings of streams.</summary>
    public StreamsOptions Streams { get; init; } = new();

    /// <summary>Settings of groups.</summary>
    public GroupsOptions Groups { get; init; } = new();

    /// <summary>Opens datagram sockets; null = UDP of the operating system.</summary>
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    /// <summary>How relays are reached; null = over WebSockets. Tests have relays in memory.</summary>
    internal IRelayNetwork? RelayNetwork { get; init; }

    /// <summary>What the node is called without a <see cref="Name"/>; null = as its host.</summary>
    internal string? DefaultName { get; init; }

    /// <summary>How names of hosts are looked up. Tests have names of their own.</summary>
    internal Func<string, CancellationToken, Task<IPAddress[]>> HostLookup { get; init; } = Dns.GetHostAddressesAsync;

    /// <summary>Replaces the probe for closed ports, for tests whose nodes have no sockets.</summary>
    internal Func<IPEndPoint, CancellationToken, Task<bool>>? PortProbe { get; init; }

    /// <summary>Tests have disks in memory, and small limits.</summary>
    internal DiskSetup Disk { get; init; } = new();

    /// <summary>Makes the transport; null = QUIC (<see cref="QuicTransport"/>).</summary>
    public Func<TransportOptions, ITransport>? TransportFactory { get; init; }

    /// <summary>Reads one of <see cref="BindAddresses"/> from a setting: <c>0.0.0.0:7001</c>, <c>[::]:7001</c>.</summary>
    /// <param name="text">An IP address with a port; without one the system chooses it.</param>
    /// <returns>The address.</returns>
    /// <exception cref="FormatException">It is something else; the message says what to write.</exception>
    public static IPEndPoint ParseBindAddress(string text)
    {
        text = SettingText.Trim(text);

        // To the base class library a number alone is an address: 7001 would be 0.0.27.89.
        if (ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out _))
            throw new FormatException($"\"{text}\" is a port without an address; write 0.0.0.0:{text}, or [::]:{text} for IPv6 too");
        return IPEndPoint.TryParse(text, out var endPoint)
            ? endPoint
            : throw new FormatException($"\"{text}\" is no IP address with a port, such as 0.0.0.0:7001");
    }

    /// <summary>Checks every value.</summary>
    /// <exception cref="MosaikConfigurationException">A value cannot work; <c>Property</c> names it.</exception>
    public void Validate()
    {
        OptionCheck.Name(Name, $"{nameof(NetworkOptions)}.{nameof(Name)}");
        if (DataDirectory is { } path && (string.IsNullOrWhiteSpace(path) || path.Contains('\0', StringComparison.Ordinal)))
            throw Invalid(nameof(DataDirectory), "is no path; leave it null to keep everything in memory");
        NotNull(Relay, nameof(Relay));
        NotNull(BindAddresses, nameof(BindAddresses));
        NotNull(Discovery, nameof(Discovery));
        NotNull(Peers, nameof(Peers));
        foreach (var peer in Peers)
        {
            NotNull(peer, nameof(Peers));
            if (PeerSetting.ProblemOf(peer) is { } problem)
                throw Invalid(nameof(Peers), $"takes ID@HOST:PORT or dns:HOST:PORT: {problem}");
            if (RelayOnly && PeerSetting.HostOf(peer) is not null)
                throw Invalid(nameof(RelayOnly), $"is set, but {nameof(Peers)} has one without an id, which no relay can find");
        }

        CheckKey(Key, nameof(Key));
        CheckKey(PreviousKey, nameof(PreviousKey));
        if (PreviousKey is not null && Key is null)
            throw Invalid(nameof(PreviousKey), $"is set, but {nameof(Key)} is not");
        NotNull(Format, nameof(Format));
        if (Replicas < 1)
            throw Invalid(nameof(Replicas), "must be at least 1");
        if (Zone is not null && !RecentNames.IsName(Zone))
            throw Invalid(nameof(Zone), $"must have 1 to {RecentNames.MaxLength} characters, and no invisible ones");

        NotNull(MdnsInterfaces, nameof(MdnsInterfaces));
        foreach (var name in MdnsInterfaces)
            NotNull(name, nameof(MdnsInterfaces));
        NotNull(DhtNodes, nameof(DhtNodes));
        foreach (var node in DhtNodes)
        {
            if (!DhtOptions.IsNode(node))
                throw Invalid(nameof(DhtNodes), $"contains \"{node}\", which is not host:port with a name or an IPv4 address");
        }

        if (!Enum.IsDefined(DhtScheme))
            throw Invalid(nameof(DhtScheme), $"has no value {DhtScheme:D}");
        NotNull(TimeProvider, nameof(TimeProvider));
        NotNull(Scheduler, nameof(Scheduler));
        NotNull(Random, nameof(Random));
        NotNull(Streams, nameof(Streams));
        Streams.Validate();
        NotNull(Groups, nameof(Groups));
        Groups.Validate();
        if (Relay is RelayMode.CustomRelays { Urls: var urls })
        {
            if (urls is null or { Count: 0 })
                throw Invalid(nameof(Relay), "names no relay");
            foreach (var url in urls)
            {
                if (url is null || !RelayUrl.IsCanonical(url))
                {
                    throw Invalid(
                        nameof(Relay), $"contains \"{url}\", which is no URL of a relay, such as https://relay.example.org or http://10.0.0.1:3340");
                }
            }
        }

        if (RelayToken?.Trim().All(static c => c is >= ' ' and < '\x7f') == false)
            throw Invalid(nameof(RelayToken), "has characters that no header of HTTP can carry: use letters without accents, digits and signs");
        if (RelayOnly && Relay.Urls.Count == 0)
            throw Invalid(nameof(RelayOnly), $"is set, but {nameof(Relay)} names no relay");
        if (RelayOnly && BindAddresses.Count > 0)
            throw Invalid(nameof(RelayOnly), $"is set, so no UDP port is opened, but {nameof(BindAddresses)} names some");

        for (var i = 0; i < BindAddresses.Count; i++)
        {
            var address = BindAddresses[i];
            NotNull(address, nameof(BindAddresses));
            if (address.Port != 0 && BindAddresses.Take(i).Contains(address))
                throw Invalid(nameof(BindAddresses), $"contains {address} twice");
        }

        Discovery.Validate();
        if (OnlineTimeout < TimeSpan.Zero)
            throw Invalid(nameof(OnlineTimeout), "is negative");
        if (ShutdownTimeout <= TimeSpan.Zero)
            throw Invalid(nameof(ShutdownTimeout), "is not positive");
        if (BusyPolling < TimeSpan.Zero || BusyPolling > QuicOptions.LongestBusyPolling)
            throw Invalid(nameof(BusyPolling), $"is not between zero and {QuicOptions.LongestBusyPolling.TotalSeconds} s");
        if (!Enum.IsDefined(CongestionControl))
            throw Invalid(nameof(CongestionControl), $"is {CongestionControl}; write Cubic or Bbr");
        if (MaxDatagramSize is < QuicOptions.SmallestMaxDatagramSize or > QuicOptions.LargestMaxDatagramSize)
        {
            throw Invalid(
                nameof(MaxDatagramSize),
                $"is not between {QuicOptions.SmallestMaxDatagramSize} and {QuicOptions.LargestMaxDatagramSize}");
        }
    }

    /// <summary>What tells nodes apart in a log, and no secret.</summary>
    /// <returns>The text.</returns>
    public override string ToString() =>
        $"{nameof(NetworkOptions)} {{ {nameof(BindAddresses)} = {string.Join(", ", BindAddresses ?? [])}, {nameof(Relay)} = {string.Join(", ", Relay?.Urls ?? [])} }}";

    private static MosaikConfigurationException Invalid(string property, string problem) =>
        new($"{nameof(NetworkOptions)}.{property}", problem);

    private static void CheckKey(string? key, string property)
    {
        try
        {
            if (key is not null)
                NetworkKey.Read(key);
        }
        catch (FormatException e)
        {
            throw Invalid(property, $"cannot be used: {e.Message.TrimEnd('.')}");
        }
    }

    private static void NotNull(object? value, string property)
    {
        if (value is null)
            throw Invalid(property, "is or contains null");
    }
}
