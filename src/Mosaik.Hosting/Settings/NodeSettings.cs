using System.Globalization;
using System.Net;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Hosting.Settings;

/// <summary>The settings of a node, as read from the configuration. docs/reference/configuration.md is generated from these comments.</summary>
internal sealed class NodeSettings(SettingsSection section)
{
    public static readonly string[] Names =
    [
        "Network", "Secret", "Listen", "Peers", "Key", "PreviousKey", "Replicas", "Role", "Zone", "Host", "Format", "Reach", "Mdns", "DhtNodes",
        "Relays", "RelayToken", "RelayOnly", "ClusterId", "MemoryQuota", "DiskQuota",
        "Backup", "RestoreFrom", "RestoreReplaces", "BackupRetention", "BackupInterval", "BackupKey", "PreviousBackupKey",
        "PortMapping", "PortGuessing", "Tags", "ShutdownTimeout", "ElectionTimeout", "MaxDatagramSize", "CongestionControl", "DataDirectory", "Name",
        "Groups", "Collections", "Locks", "Networks", "Allow", "PrometheusEndpoint", "QuorumHoldTime", "RustCompatible", "WaitForPeers",
    ];

    /// <summary>
    /// The network name. It overrides the name in the program, so that staging and tests never join production. Default: the name in the program.
    /// </summary>
    public string? Network { get; } = section.GetValue<string?>(nameof(Network), SettingText.Read, defaultValue: null);

    /// <summary>Exceptions to the safe defaults. See docs/guides/hosting.md#safe-defaults.</summary>
    public Allowances Allow { get; } = section.GetList(nameof(Allow), ReadAllowance).Aggregate(Allowances.None, static (all, next) => all | next);

    /// <summary>
    /// <c>true</c> for a network with Rust nodes. The node then needs no key and no data directory, and defaults to <c>Safety.Available</c>
    /// and postcard. See docs/reference/with-rust.md. Default: <c>false</c>.
    /// </summary>
    public bool RustCompatible { get; } = section.GetValue(nameof(RustCompatible), SwitchText.Parse, false);

    /// <summary>The node's display name. Default: the host name.</summary>
    public string? Name { get; } = section.GetValue<string?>(nameof(Name), ReadName, null);

    /// <summary>
    /// The node's identity key, which replicas must never share. 64 hexadecimal digits are used as the key; any other string is hashed. <c>mosaik
    /// id --secret TEXT</c> prints the resulting node id. Default: the key in the data directory, or a new key at each start.
    /// </summary>
    public SecretKey? Secret { get; } = section.GetValue(nameof(Secret), static text => SecretKey.FromText(text), null);

    /// <summary>
    /// The network key: at least 16 characters, and the same on all nodes. A node that leaves its machine requires it.
    /// </summary>
    public string? Key { get; } = section.GetValue<string?>(nameof(Key), NetworkKey.Parse, null);

    /// <summary>The old network key during a key rotation.</summary>
    public string? PreviousKey { get; } = section.GetValue<string?>(nameof(PreviousKey), NetworkKey.Parse, null);

    /// <summary>
    /// The number of voters. Every group and collection without its own <c>Safety</c> uses <c>Majority</c> of this many, including those that
    /// packages open. A group is bootstrapped when this many replicas have opened it. See docs/operations/deployments.md#changing-replicas.
    /// A host that stores data requires it outside Development.
    /// </summary>
    public int? Replicas { get; } = section.GetValue(nameof(Replicas), ReadReplicas, null);

    /// <summary>
    /// <c>Learner</c> keeps this node out of every quorum, so that it needs neither <c>Replicas</c> nor a <c>DataDirectory</c>. The default is
    /// <c>Voter</c>. See docs/guides/hosting.md#a-service-without-a-disk.
    /// </summary>
    public GroupRole Role { get; } = section.GetValue(nameof(Role), ReplicationSettings.ParseRole, null) ?? GroupRole.Voter;

    /// <summary>The availability zone or rack of this replica. See docs/operations/deployments.md#zones.</summary>
    public string? Zone { get; } = section.GetValue<string?>(nameof(Zone), ReadName, null);

    /// <summary>The machine on which this replica runs. Set it in a container. See docs/operations/deployments.md#zones. Default: the host name.</summary>
    public string? Host { get; } = section.GetValue<string?>(nameof(Host), ReadHost, null);

    /// <summary>
    /// The address at which the node serves its metrics without authentication, such as <c>0.0.0.0:9464</c>. See docs/operations/monitoring.md#prometheus.
    /// Default: none.
    /// </summary>
    public IPEndPoint? PrometheusEndpoint { get; } = section.GetValue<IPEndPoint?>(nameof(PrometheusEndpoint), NetworkOptions.ParseBindAddress, null);

    /// <summary>The id of the existing cluster. The replica never starts empty or becomes ready outside that cluster.</summary>
    public string? ClusterId { get; } = section.GetValue<string?>(nameof(ClusterId), ReadClusterId, null);

    /// <summary>
    /// <c>false</c> lets a replica without data start empty after 60 s, although some of its <c>Peers</c> have not answered.
    /// See docs/operations/deployments.md#waiting-for-peers. Default: <c>true</c>.
    /// </summary>
    public bool WaitForPeers { get; } = section.GetValue(nameof(WaitForPeers), SwitchText.Parse, true);

    /// <summary>The URL of the store that receives the continuous backup. See docs/operations/backup.md.</summary>
    public string? Backup { get; } = section.GetValue<string?>(nameof(Backup), SettingText.Read, null);

    /// <summary>The URL of the backup from which a cluster without data is restored. See docs/operations/restore.md#restoring-a-cluster.</summary>
    public string? RestoreFrom { get; } = section.GetValue<string?>(nameof(RestoreFrom), SettingText.Read, null);

    /// <summary>The name of the lost cluster whose backup a restore takes over. See docs/operations/restore.md#naming-the-lost-cluster.</summary>
    public string? RestoreReplaces { get; } = section.GetValue<string?>(nameof(RestoreReplaces), SettingText.Read, null);

    /// <summary>A random secret of at least 32 characters that encrypts the backup. By default, the backup is not encrypted.</summary>
    public string? BackupKey { get; } = section.GetValue<string?>(nameof(BackupKey), SettingText.Read, null);

    /// <summary>The old backup key, which decrypts objects that were written before a key rotation.</summary>
    public string? PreviousBackupKey { get; } = section.GetValue<string?>(nameof(PreviousBackupKey), SettingText.Read, null);

    /// <summary>How often each group uploads its new writes to the backup, from <c>1s</c> to <c>1m</c>. Default: <c>1s</c>.</summary>
    public TimeSpan? BackupInterval { get; } = section.GetValue(nameof(BackupInterval), static text => (TimeSpan?)DurationText.Parse(text), null);

    /// <summary>How far back the backup can be restored, at least <c>1h</c>. The latest state never expires. Default: <c>7d</c>.</summary>
    public TimeSpan? BackupRetention { get; } = section.GetValue(nameof(BackupRetention), static text => (TimeSpan?)DurationText.Parse(text), null);

    /// <summary>
    /// The memory use at which writes that add data are refused: <c>50%</c>, <c>512MiB</c> or <c>off</c>. Default: up to 62% of the heap limit.
    /// </summary>
    public string? MemoryQuota { get; } = section.GetValue<string?>(nameof(MemoryQuota), ReadQuota, null);

    /// <summary>
    /// The disk use at which writes that add data are refused: <c>50%</c>, <c>512MiB</c> or <c>off</c>. Default: all available space.
    /// </summary>
    public string? DiskQuota { get; } = section.GetValue<string?>(nameof(DiskQuota), ReadQuota, null);

    /// <summary>How values are serialized: <c>Json</c> or <c>Postcard</c>. Default: <c>Json</c>, but <c>Postcard</c> with <c>RustCompatible</c>.</summary>
    public DatumFormat? Format { get; } = section.GetValue(nameof(Format), FormatText.Parse, null);

    /// <summary>The addresses to bind. Default: all interfaces, any port.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; } = section.GetList(nameof(Listen), NetworkOptions.ParseBindAddress);

    /// <summary>
    /// Seed nodes: <c>ID@HOST:PORT</c>, or <c>dns:HOST:PORT</c> for the nodes at all addresses of a name. A node may list itself. Host names are
    /// resolved repeatedly while the node runs.
    /// </summary>
    public IReadOnlyList<string> Peers { get; } = section.GetList(nameof(Peers), ReadPeer, ListText.SplitPeers);

    /// <summary>
    /// Where the node looks for nodes with the same network name: <c>ThisMachine</c>, <c>LocalNetwork</c> or <c>Internet</c>. Default:
    /// <c>Configured</c>, which uses only <c>Peers</c>, <c>Mdns</c> and <c>DhtNodes</c>.
    /// </summary>
    public Reach Reach { get; } = section.GetValue(nameof(Reach), ReadReach, Reach.Configured);

    /// <summary><c>true</c> enables discovery on the local network. Default: <c>false</c>.</summary>
    public bool Mdns { get; } = section.GetValue(nameof(Mdns), SwitchText.Parse, false);

    /// <summary>
    /// Nodes of the Mainline DHT, as <c>HOST:PORT</c> or <c>public</c>, for discovery on the internet. Default: the DHT is not used.
    /// </summary>
    public IReadOnlyList<string> DhtNodes { get; } = [.. section.GetList(nameof(DhtNodes), static text => text).SelectMany(
        static text => text == "public" ? NetworkOptions.PublicDhtNodes : [text])];

    /// <summary>URLs of relays, or <c>public</c>, for peers that cannot be reached directly. Default: no relay is used.</summary>
    public IReadOnlyList<string> Relays { get; } = section.GetList(nameof(Relays), static text => text);

    /// <summary>The access token of private relays.</summary>
    public string? RelayToken { get; } = section.GetValue<string?>(nameof(RelayToken), TokenText.Read, null);

    /// <summary><c>true</c> sends all traffic through relays. Default: <c>false</c>.</summary>
    public bool RelayOnly { get; } = section.GetValue(nameof(RelayOnly), SwitchText.Parse, false);

    /// <summary>Whether a node with relays asks its router to forward a port. Default: <c>true</c>.</summary>
    public bool PortMapping { get; } = section.GetValue(nameof(PortMapping), SwitchText.Parse, true);

    /// <summary>Whether NAT traversal may guess ports. Default: <c>true</c>.</summary>
    public bool PortGuessing { get; } = section.GetValue(nameof(PortGuessing), SwitchText.Parse, true);

    /// <summary>The node's tags.</summary>
    public IReadOnlyList<Tag> Tags { get; } = section.GetList(nameof(Tags), static text => Tag.From(SettingText.Read(text)));

    /// <summary>
    /// The time limit for leaving the network. If it is not set, handing over votes may also use the host's timeout. Write <c>2.5s</c>,
    /// <c>500ms</c>, <c>00:00:05</c>, or a number of seconds. Default: 5 s.
    /// </summary>
    public TimeSpan? ShutdownTimeout { get; } = section.GetValue(nameof(ShutdownTimeout), static text => (TimeSpan?)DurationText.Parse(text), null);

    /// <summary>
    /// How long a stopping replica keeps voting while a group would lose its quorum without it, such as <c>10m</c>. The host's shutdown
    /// timeout does not limit it, so the supervisor's grace period must cover both. Default: the replica does not wait.
    /// </summary>
    public TimeSpan? QuorumHoldTime { get; } = section.GetValue(nameof(QuorumHoldTime), static text => (TimeSpan?)DurationText.Parse(text), null);

    /// <summary>How long a leader may be silent before it is replaced: more than 500 ms, and at most 30 s. Default: 1 s.</summary>
    public TimeSpan? ElectionTimeout { get; } = section.GetValue(nameof(ElectionTimeout), static text => (TimeSpan?)DurationText.Parse(text), null);

    /// <summary>
    /// Where the node persists its identity, groups and collections. A relative path starts at the content root. Default: none, which a node
    /// that stores data outside Development refuses.
    /// </summary>
    public string? DataDirectory { get; } = section.GetValue<string?>(nameof(DataDirectory), PathText.Read, null);

    /// <summary><c>Cubic</c>, <c>Bbr</c>, or <c>Auto</c>, which uses BBR only on high-latency paths with packet loss. Default: <c>Auto</c>.</summary>
    public CongestionControl? CongestionControl { get; } = section.GetValue(nameof(CongestionControl), ReadCongestionControl, null);

    /// <summary>The size of the largest datagram, in bytes. Default: 1452.</summary>
    public int? MaxDatagramSize { get; } =
        section.GetValue(nameof(MaxDatagramSize), ReadDatagramSize, null);

    /// <summary>Reads and checks the section.</summary>
    /// <exception cref="MosaikConfigurationException">A setting is invalid. The message names the key and the problem.</exception>
    public static NodeSettings Read(SettingsSection section)
    {
        if (section.GetUnknownKeys(Names).Contains("StrictnessLevel", StringComparer.OrdinalIgnoreCase))
            throw section.CreateException("StrictnessLevel", "no longer exists, because Mosaik always refuses what level 3 refused. Delete the setting");
        section.RejectUnknownKeys(Names);
        return new NodeSettings(section);
    }

    private static CongestionControl? ReadCongestionControl(string text) => text.ToUpperInvariant() switch
    {
        "CUBIC" => Quic.CongestionControl.Cubic,
        "BBR" => Quic.CongestionControl.Bbr,
        "AUTO" => Quic.CongestionControl.Auto,
        _ => throw new FormatException("the value must be Cubic or Bbr, or Auto to choose for each path"),
    };

    private static Reach ReadReach(string text) => text.All(char.IsAsciiLetter) && Enum.TryParse<Reach>(text, ignoreCase: true, out var reach)
        ? reach
        : throw new FormatException("the value must be ThisMachine, LocalNetwork, Internet or Configured");

    private static Allowances ReadAllowance(string text) =>
        text.All(char.IsAsciiLetter) && Enum.TryParse<Allowances>(text, ignoreCase: true, out var allowance)
            ? allowance
            : throw new FormatException($"each item must be one of {string.Join(", ", Enum.GetNames<Allowances>()[1..])}"); // skips None

    private static string ReadName(string text) => SettingText.Read(text) is var name && RecentNames.IsValidName(name)
        ? name
        : throw new FormatException($"the value must have at most {RecentNames.MaxLength} characters, none of them invisible");

    // The name of a Kubernetes node can have 253 characters, of which the first distinguish it.
    private static string ReadHost(string text) => ReadName(text[..Math.Min(text.Length, RecentNames.MaxLength)]);

    private static string ReadQuota(string text) => SettingText.Read(text) is var quota && QuotaSetting.Parse(quota) is not null
        ? quota
        : throw new FormatException($"the value {QuotaSetting.FormatRequirement}");

    private static string ReadClusterId(string text) => SettingText.Read(text) is var id && Guid.TryParse(id, out _)
        ? id
        : throw new FormatException("the value must be the UUID that 'mosaik status' shows; omit the setting for the first deployment");

    private static string ReadPeer(string text) =>
        PeerSetting.Validate(text) is { } problem ? throw new FormatException(problem) : text;

    private static int? ReadDatagramSize(string text) =>
        int.CreateSaturating(SizeText.Parse(text) ?? throw new FormatException("the value must be a number of bytes, such as 1200"));

    private static int? ReadReplicas(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
        ? count
        : throw new FormatException("the value must be the number of voting replicas, such as 3");
}
