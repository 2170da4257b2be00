using System.ComponentModel;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Storage.Driver;
using Mosaik.Streams;

namespace Mosaik;

/// <summary>Options for a node (<see cref="Network"/>). The record is immutable, and every option has a default.</summary>
public sealed partial record NetworkOptions
{
    /// <summary>
    /// A display name for this node, at most 64 characters. The name is not authenticated and does not have to be unique. If a name is set,
    /// the node also requests the names of its connected peers and uses them in its log. Null (the default) uses the host name.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>
    /// The private key of the node's identity. Null (the default) uses the key stored in <see cref="DataDirectory"/>,
    /// or generates a new one. Long-lived nodes should keep the same identity across restarts.
    /// </summary>
    public SecretKey? SecretKey { get; init; }

    /// <summary>
    /// The network key: a pre-shared secret of at least 16 characters that must be hard to guess and the same on all
    /// nodes. Both sides of every connection prove that they have it before any other data is exchanged. A node that leaves its
    /// machine is refused without a key, unless it has <see cref="RustCompatible"/> or <see cref="Allowances.OpenNetwork"/>. With null
    /// (the default), a node that stays on its machine uses a key that only its user can read.
    /// </summary>
    public string? Key { get; init; }

    /// <summary>
    /// The previous network key, which is accepted in addition to <see cref="Key"/> during a rolling key rotation. The
    /// default is null.
    /// </summary>
    public string? PreviousKey { get; init; }

    /// <summary>
    /// The number of voters. Groups and collections without an explicit <see cref="Safety"/> use <see cref="Safety.Majority(int)"/> with
    /// this number. Set the same value on all nodes; the value can be changed later. With null (the default), a node that stays on its machine has one
    /// voter, and any other node refuses groups and collections that do not choose their own safety mode.
    /// </summary>
    public int? Replicas { get; init; }

    /// <summary>
    /// Whether this node may vote in its groups, collections, databases and queues. The default is <see cref="GroupRole.Voter"/>. Use
    /// <see cref="GroupRole.Learner"/> for a service without a disk. It reads and writes, but no quorum depends on it, so it needs neither
    /// <see cref="Replicas"/> nor a <see cref="DataDirectory"/>. A single node, which meets no other node, always votes.
    /// </summary>
    public GroupRole Role { get; init; } = GroupRole.Voter;

    /// <summary>
    /// The failure domain in which this node runs, such as an availability zone or a rack. A group with a fixed number of voters
    /// distributes the voters across its members' zones. Zone names must match exactly. Null (the default) means that the zone is unknown.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>
    /// The physical or virtual machine on which this node runs. Within a <see cref="Zone"/>, a group distributes its voters across its
    /// members' hosts. Set it in a container, whose own name does not identify the machine. Null (the default) uses the machine's name.
    /// </summary>
    public string? Host { get; init; }

    /// <summary>
    /// The id of the existing cluster that this node belongs to, as shown by <c>mosaik status</c> and in the log. Set it after the first
    /// deployment. The node then reports ready only as part of that cluster, and bootstraps a new group only if it already holds the data
    /// of an existing group. With null (the default), nodes that find no cluster create a new, empty cluster.
    /// </summary>
    public string? ClusterId { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>
    /// Whether a node without data waits without a time limit for its configured <see cref="Peers"/> before it bootstraps a group with a
    /// quorum, which is the default. Each peer must answer. A closed port counts as an answer only if most of the addresses are running nodes.
    /// If false, the node waits for only 60 seconds, so new replicas behind a firewall can create a second, empty cluster.
    /// </summary>
    public bool WaitForPeers { get; init; } = true;

    /// <summary>
    /// The memory that the node's collections, tables, work queues and caches may use: a percentage of the heap limit such as <c>50%</c>, a
    /// size such as <c>512MiB</c>, or <c>off</c>. Null (the default) means 62%, or a lower percentage if the heap limit is below 253 MiB.
    /// The maximum is 85%. At the quota, writes that add data throw <see cref="QuotaExceededException"/>.
    /// </summary>
    public string? MemoryQuota { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>
    /// The disk space that the data directory may use: a percentage of the available space, a size such as <c>2GiB</c>, or <c>off</c>. Null
    /// (the default) means all available space. Data is charged against the quota at five times its size, because log compaction can
    /// temporarily need that much space.
    /// </summary>
    public string? DiskQuota { get; init => field = SettingText.NullIfEmpty(value); }

    /// <summary>
    /// The serialization format for the application's collections, caches, streams, broadcasts and groups, unless their
    /// own options specify one. The default is JSON, or <see cref="DatumFormat.Postcard"/> with <see cref="RustCompatible"/>. It must be
    /// the same on all nodes, and it does not affect the internal data of the library and its integration packages.
    /// </summary>
    public DatumFormat Format
    {
        get => IsFormatChosen || field is not null ? field! : RustCompatible ? DatumFormat.Postcard : DatumFormat.Json(); // Validate rejects a chosen null
        init => (field, IsFormatChosen) = (value, true);
    }

    /// <summary>Whether the application has set <see cref="Format"/>. Code that copies or presets the format must set this property afterwards.</summary>
    internal bool IsFormatChosen { get; init; }

    /// <summary>
    /// The directory in which the node persists its identity, groups and collections. It must be on a local file system
    /// and must not be shared with another node. It is created if it does not exist. With null (the default), a node that
    /// stays on its machine uses a directory in the user's home, and any other node refuses to store data. A node that has this setting and
    /// no network settings is a single node, which meets no other node.
    /// </summary>
    /// <remarks>
    /// In a quorum-based safety mode, a write is acknowledged after it has been flushed to disk (fsync). With <c>Safety.Available</c>, a
    /// write is acknowledged first and flushed afterwards.
    /// </remarks>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// The relay servers through which nodes connect when there is no direct path, for example when both are behind
    /// NAT. A relay can see which nodes communicate and when, but cannot read their traffic. The default is
    /// <see cref="RelayMode.Disabled"/>, which contacts no relay, but <see cref="RelayMode.Default"/> with <see cref="Reach.Internet"/>.
    /// </summary>
    public RelayMode Relay { get => UsesRelaysOfPreset ? RelayMode.Default : field; init => (field, _isRelaySet) = (value, true); } = RelayMode.Disabled;

    /// <summary>
    /// The access token for the private relays in <see cref="Relay"/>. The token is never sent to other relays, such as those that peers
    /// advertise. Null (the default) sends no token.
    /// </summary>
    public string? RelayToken { get => UsesRelaysOfPreset ? null : field; init; }

    /// <summary>
    /// Whether all traffic goes through relays. If true, the node opens no UDP port for peers, publishes no IP address,
    /// and does not use the IP addresses of peers. This requires <see cref="Relay"/> on this node and on its peers. The
    /// default is false.
    /// </summary>
    public bool RelayOnly { get; init; }

    /// <summary>
    /// Whether the node asks its NAT router to forward a port, using PCP, NAT-PMP or UPnP. It does so only if
    /// <see cref="Relay"/> is set and it has detected that it is behind NAT. The mapping is released at shutdown. The
    /// default is true.
    /// </summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>
    /// Whether the node and a relayed peer try to traverse a symmetric NAT by guessing its port. This sends up to 2,048
    /// small datagrams to the peer's router, which a firewall may report as a port scan. The default is true.
    /// </summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>
    /// The local UDP addresses to listen on. All of them are bound. Empty (the default) means all interfaces, on a port
    /// that the operating system chooses. A node that stays on its machine listens only on 127.0.0.1.
    /// </summary>
    public IReadOnlyList<IPEndPoint> BindAddresses { get => Reach == Reach.ThisMachine && field is [] ? [new(IPAddress.Loopback, 0)] : field; init; } = [];

    /// <summary>
    /// The seed nodes through which this node joins the network, in addition to
    /// <see cref="DiscoveryOptions.BootstrapPeers"/>. Each is either <c>ID@HOST:PORT</c> for a specific node, or
    /// <c>dns:HOST:PORT</c> for any nodes at the addresses of that name. Without a <see cref="Key"/>, whoever controls
    /// a <c>dns:</c> name controls which nodes this node joins. Startup does not wait for DNS, and names are resolved
    /// repeatedly, so a host can start later or change its address. The list can include this node, so that all
    /// replicas share one list. The default is empty.
    /// </summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>Options for peer discovery.</summary>
    public DiscoveryOptions Discovery { get; init; } = new();

    /// <summary>
    /// Whether nodes on the local network discover each other through multicast DNS (mDNS), using only the network's
    /// name. The default is false, because mDNS reveals this node's id and addresses to everyone on the local network.
    /// <see cref="Reach.LocalNetwork"/> enables it.
    /// </summary>
    public bool Mdns { get => field || Reach == Reach.LocalNetwork; init; }

    /// <summary>
    /// The names of the network interfaces that <see cref="Mdns"/> uses. Empty (the default) means all interfaces
    /// except loopback.
    /// </summary>
    public IReadOnlyList<string> MdnsInterfaces { get; init; } = [];

    /// <summary>
    /// The bootstrap nodes of the Mainline DHT, each as <c>host:port</c>. Through the DHT, nodes discover each other on
    /// the internet using only the network's name, and anyone who knows the name can see the addresses of up to 12
    /// nodes. <see cref="PublicDhtNodes"/> lists public bootstrap nodes. Empty (the default) disables DHT discovery, but selects the
    /// public nodes with <see cref="Reach.Internet"/>.
    /// </summary>
    public IReadOnlyList<string> DhtNodes { get => Reach == Reach.Internet && field is [] ? PublicDhtNodes : field; init; } = [];

    /// <summary>
    /// The layout of the network's records in the DHT. It must be the same on all nodes. The default is
    /// <see cref="DhtScheme.SharedRecord"/>.
    /// </summary>
    public DhtScheme DhtScheme { get; init; }

    /// <summary>
    /// Well-known bootstrap nodes of the public DHT. They are used only with <see cref="Reach.Internet"/>, or if you assign them to
    /// <see cref="DhtNodes"/>.
    /// </summary>
    public static IReadOnlyList<string> PublicDhtNodes { get; } =
        ["router.bittorrent.com:6881", "dht.transmissionbt.com:6881", "dht.libtorrent.org:25401", "relay.pkarr.org:6881"];

    /// <summary>
    /// How long <see cref="Network.StartAsync(NetworkId, NetworkOptions?, CancellationToken)"/> waits for the node to come online. With
    /// zero, startup does not wait, and the node advertises its relay address later, once a relay has responded. The default is 5 seconds.
    /// </summary>
    public TimeSpan OnlineTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time allowed for a graceful shutdown. Work that is still running afterwards is aborted. The default is 5
    /// seconds. The time starts after the running function calls have finished, which <c>HandlerOptions.DrainTimeout</c> limits.
    /// </summary>
    public TimeSpan ShutdownTimeout { get => ConfiguredShutdownTimeout ?? TimeSpan.FromSeconds(5); init => ConfiguredShutdownTimeout = value; }

    /// <summary>The <see cref="ShutdownTimeout"/> if it was set, in which case it also limits the wait for the members of shared subscriptions.</summary>
    internal TimeSpan? ConfiguredShutdownTimeout { get; private init; }

    /// <summary>
    /// How long a stopping node keeps voting while a group would lose its quorum without it, as in a rolling update while another replica
    /// is down. The time is added to <see cref="ShutdownTimeout"/>, and a group's own <c>QuorumHoldTime</c> overrides it. A node does not
    /// wait if it is not ready, if all replicas stop, or in a group with fewer than three voters. Disposing a group or collection before
    /// the node leaves that group without this wait. If null (the default), the node does not wait.
    /// </summary>
    public TimeSpan? QuorumHoldTime { get; init; }

    /// <summary>The clock for all of the node's timestamps and timers. The default is the system clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>
    /// The scheduler on which all of the node's work runs. The default is the thread pool. With a single-threaded
    /// scheduler, a virtual clock and an in-memory network, the node is deterministic (see <c>Mosaik.Testing</c>).
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TaskScheduler Scheduler { get; init; } = TaskScheduler.Default;

    /// <summary>
    /// The node's random number generator. Outside of tests it must be cryptographically secure. The default is
    /// <see cref="RandomSource.Cryptographic"/>.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public RandomSource Random { get; init; } = RandomSource.Cryptographic;

    /// <summary>
    /// The factory for the node's loggers. With null (the default), the node writes its warnings and errors to standard error.
    /// </summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>The factory for the node's meter. Null (the default) uses the process-wide meter <c>Mosaik</c>.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>
    /// The address at which the node serves its metrics over HTTP in the Prometheus text format, for applications that
    /// do not use OpenTelemetry. The endpoint has no authentication. Several nodes in one process can share an address.
    /// With port 0, the operating system chooses a port, which <see cref="Network.PrometheusEndpoint"/> returns. Null
    /// (the default) disables the endpoint.
    /// </summary>
    public IPEndPoint? PrometheusEndpoint { get; init; }

    /// <summary>
    /// Whether the node starts even if another process, such as the instance that it replaces, is using the port of
    /// <see cref="PrometheusEndpoint"/>. If true, the node logs a warning and binds the port as soon as it is free. If
    /// false (the default), startup fails.
    /// </summary>
    public bool WaitForPrometheusEndpoint { get; init; }

    /// <summary>
    /// Whether other nodes may request this node's status report, as <c>mosaik top</c> does. The report has the rates,
    /// log positions, sizes, names and events of streams, groups and collections, but never their content. If false,
    /// other nodes see only this node's peer entry. The default is true.
    /// </summary>
    public bool SharesStatus { get; init; } = true;

    /// <summary>
    /// Whether TLS secrets are written to the file that the environment variable <c>SSLKEYLOGFILE</c> names, so that
    /// tools such as Wireshark can decrypt a capture. The default is false, because anyone with that file can read the
    /// traffic. While key logging is active, the first 256 outgoing connections each use a separate UDP port and
    /// datagrams are not batched, which reduces throughput. See <see cref="Quic.QuicOptions.KeyLog"/>.
    /// </summary>
    public bool AllowKeyLogFromEnvironment { get; init; }

    /// <summary>
    /// How long the node spins while waiting for the next datagram before it sleeps. Busy polling saves microseconds of
    /// latency at the cost of up to one CPU core. Choose a value slightly above the typical interval between messages.
    /// Zero (the default) disables it. See <see cref="QuicOptions.BusyPolling"/>.
    /// </summary>
    public TimeSpan BusyPolling { get; init; }

    /// <summary>
    /// The maximum size of a sent UDP datagram in bytes, if the path supports it. The default, 1452, fits Ethernet. For
    /// jumbo frames and for nodes on the same host, see <see cref="QuicOptions.MaxDatagramSize"/>.
    /// </summary>
    public int MaxDatagramSize { get; init; } = 1452;

    /// <summary>
    /// The congestion control algorithm. The default is <see cref="CongestionControl.Auto"/>, which uses BBR on high-latency
    /// paths with packet loss, and CUBIC on all other paths. Peers can use different algorithms.
    /// </summary>
    public CongestionControl CongestionControl { get; init; } = CongestionControl.Auto;

    /// <summary>Options that apply to all streams of the node.</summary>
    public StreamsOptions Streams { get; init; } = new();

    /// <summary>Options that apply to all groups of the node.</summary>
    public GroupsOptions Groups { get; init; } = new();

    /// <summary>
    /// A function that opens datagram sockets. Null (the default) uses the operating system's UDP sockets.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Func<IPEndPoint, IDatagramSocket>? SocketFactory { get; init; }

    /// <summary>Replaces the WebSocket connections to relays, for tests with in-memory relays.</summary>
    internal IRelayNetwork? RelayNetwork { get; init; }

    /// <summary>The display name if <see cref="Name"/> is not set. Null uses the host name.</summary>
    internal string? DefaultName { get; init; }

    /// <inheritdoc cref="NodePolicy"/>
    internal NodePolicy Policy { get => Groups.Policy; init => Groups = Groups with { Policy = value }; }

    /// <summary>Resolves host names. Tests replace it.</summary>
    internal Func<string, CancellationToken, Task<IPAddress[]>> HostLookup { get; init; } = Dns.GetHostAddressesAsync;

    /// <summary>Replaces the probe for closed ports, for tests whose nodes have no sockets.</summary>
    internal Func<IPEndPoint, CancellationToken, Task<bool>>? PortProbe { get; init; }

    /// <summary>Whether the node evaluates the network's health in the background, for its log and its metrics. Null means that it does.</summary>
    internal bool? ReportsHealth { get; init; }

    /// <summary>How long a job may run before the status reports it. Tests shorten this time.</summary>
    internal TimeSpan HungJobThreshold { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The disk and its limits. Tests use in-memory disks and small limits.</summary>
    internal DiskOverrides Disk { get; init; } = new();

    /// <summary>Replaces the measurement of memory and disk usage, for tests.</summary>
    internal IResourceProbe? ResourceProbe { get; init; }

    /// <summary>
    /// A function that creates the node's transport. Null (the default) uses QUIC (<see cref="QuicTransport"/>).
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Func<TransportOptions, ITransport>? TransportFactory { get; init; }

    /// <summary>
    /// Parses a configuration value for <see cref="BindAddresses"/>, such as <c>0.0.0.0:7001</c> or <c>[::]:7001</c>.
    /// </summary>
    /// <param name="text">An IP address with an optional port. Without a port, the operating system chooses one.</param>
    /// <returns>The address.</returns>
    /// <exception cref="FormatException">
    /// The string is not an IP address. The message shows the expected format.
    /// </exception>
    public static IPEndPoint ParseBindAddress(string text)
    {
        text = SettingText.TrimBounded(text, SettingText.MaxScalarLength);

        // IPEndPoint.TryParse would read a bare number as an address: 7001 would be 0.0.27.89.
        if (ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out _))
            throw new FormatException($"\"{SettingText.Visible(text)}\" is a port without an address; write 0.0.0.0:{text}, or [::]:{text} for IPv6 too");
        return IPEndPoint.TryParse(text, out var endPoint)
            ? endPoint
            : throw new FormatException($"\"{SettingText.Visible(text)}\" is not an IP address with a port, such as 0.0.0.0:7001");
    }

    /// <summary>Validates all options.</summary>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid. The exception's <c>Property</c> names it.
    /// </exception>
    public void Validate()
    {
        OptionCheck.RequireValidName(Name, $"{nameof(NetworkOptions)}.{nameof(Name)}");
        if (DataDirectory is { } path && (string.IsNullOrWhiteSpace(path) || path.Contains('\0', StringComparison.Ordinal)))
            throw CreateOptionException(nameof(DataDirectory), "must be a valid path, or null");
        ThrowIfNull(Relay, nameof(Relay));
        ThrowIfNull(BindAddresses, nameof(BindAddresses));
        ThrowIfNull(Discovery, nameof(Discovery));
        ValidatePeers();
        ParseBackupSettings(); // only to validate them
        ValidateKey(Key, nameof(Key));
        ValidateKey(PreviousKey, nameof(PreviousKey));
        if (PreviousKey is not null && Key is null)
            throw CreateOptionException(nameof(PreviousKey), $"is set, but {nameof(Key)} is not");
        ThrowIfNull(Format, nameof(Format));
        if (Replicas < 1)
            throw CreateOptionException(nameof(Replicas), "must be at least 1");
        if (Role is not (GroupRole.Voter or GroupRole.Learner))
            throw CreateOptionException(nameof(Role), "must be Voter or Learner. Set Client in the options of a work queue");
        OptionCheck.RequireValidName(Zone, $"{nameof(NetworkOptions)}.{nameof(Zone)}");
        OptionCheck.RequireValidName(Host, $"{nameof(NetworkOptions)}.{nameof(Host)}");
        if (MemoryQuota is not null && QuotaSetting.Parse(MemoryQuota) is null)
            throw CreateOptionException(nameof(MemoryQuota), QuotaSetting.FormatRequirement);
        if (DiskQuota is not null && QuotaSetting.Parse(DiskQuota) is null)
            throw CreateOptionException(nameof(DiskQuota), QuotaSetting.FormatRequirement);
        if (ClusterId is not null && !Guid.TryParse(ClusterId, out _))
            throw CreateOptionException(nameof(ClusterId), "must be the UUID that 'mosaik status' shows, or null for the first deployment");

        ValidateMdnsAndDht();
        ThrowIfNull(TimeProvider, nameof(TimeProvider));
        ThrowIfNull(Scheduler, nameof(Scheduler));
        ThrowIfNull(Random, nameof(Random));
        ThrowIfNull(Streams, nameof(Streams));
        Streams.Validate();
        ThrowIfNull(Groups, nameof(Groups));
        Groups.Validate();
        ValidateRelays();
        ValidateBindAddresses();
        Discovery.Validate();
        ValidateReach();
        ValidateTimeoutsAndTransport();
    }

    private void ValidateRelays()
    {
        if (Relay is RelayMode.CustomRelays { Urls: var urls })
        {
            if (urls is null or { Count: 0 })
                throw CreateOptionException(nameof(Relay), "must contain at least one relay URL");
            foreach (var url in urls)
            {
                if (url is null || !RelayUrl.IsCanonical(url))
                {
                    throw CreateOptionException(
                        nameof(Relay),
                        $"contains \"{SettingText.Visible(url ?? "")}\", which is not a relay URL such as https://relay.example.org or http://10.0.0.1:3340");
                }
            }
        }

        if (RelayToken is not null && RelayToken.Trim().Any(static c => c is < ' ' or > '~'))
            throw CreateOptionException(nameof(RelayToken), "must contain only printable ASCII characters, because it is sent in an HTTP header");
        if (RelayOnly && Relay.Urls.Count == 0)
            throw CreateOptionException(nameof(RelayOnly), $"is set, but {nameof(Relay)} has no relays");
        if (RelayOnly && BindAddresses.Count > 0)
            throw CreateOptionException(nameof(RelayOnly), $"is set, so no UDP port is opened and {nameof(BindAddresses)} must be empty");
    }

    private void ValidateBindAddresses()
    {
        for (var i = 0; i < BindAddresses.Count; i++)
        {
            var address = BindAddresses[i];
            ThrowIfNull(address, nameof(BindAddresses));
            if (address.Port != 0 && BindAddresses.Take(i).Contains(address))
                throw CreateOptionException(nameof(BindAddresses), $"contains {address} twice");
        }
    }

    private void ValidateTimeoutsAndTransport()
    {
        if (OnlineTimeout < TimeSpan.Zero)
            throw CreateOptionException(nameof(OnlineTimeout), "must not be negative");
        if (ShutdownTimeout <= TimeSpan.Zero)
            throw CreateOptionException(nameof(ShutdownTimeout), "must be longer than zero");
        if (QuorumHoldTime <= TimeSpan.Zero)
            throw CreateOptionException(nameof(QuorumHoldTime), "must be longer than zero, or not be set");
        if (BusyPolling < TimeSpan.Zero || BusyPolling > QuicOptions.LongestBusyPolling)
            throw CreateOptionException(nameof(BusyPolling), $"must be between zero and {QuicOptions.LongestBusyPolling.TotalSeconds} s");
        if (!Enum.IsDefined(CongestionControl))
            throw CreateOptionException(nameof(CongestionControl), $"must be Cubic, Bbr or Auto, but is {CongestionControl}");
        if (MaxDatagramSize is < QuicOptions.SmallestMaxDatagramSize or > QuicOptions.LargestMaxDatagramSize)
        {
            throw CreateOptionException(
                nameof(MaxDatagramSize),
                $"must be between {QuicOptions.SmallestMaxDatagramSize} and {QuicOptions.LargestMaxDatagramSize}");
        }
    }

    /// <summary>Returns the bind addresses and relays, for use in logs. The result contains no secrets.</summary>
    /// <returns>The text.</returns>
    public override string ToString() =>
        $"{nameof(NetworkOptions)} {{ {nameof(BindAddresses)} = {string.Join(", ", BindAddresses ?? [])}, "
        + $"{nameof(Relay)} = {string.Join(", ", Relay?.Urls ?? [])} }}";

    private static MosaikConfigurationException CreateOptionException(string property, string problem) =>
        new($"{nameof(NetworkOptions)}.{property}", problem);

    private static void ValidateKey(string? key, string property)
    {
        try
        {
            if (key is not null)
                NetworkKey.Parse(key);
        }
        catch (FormatException e)
        {
            throw CreateOptionException(property, $"cannot be used: {e.Message.TrimEnd('.')}");
        }
    }

    private static void ThrowIfNull(object? value, string property)
    {
        if (value is null)
            throw CreateOptionException(property, "must not be null or contain null");
    }
}
