using System.Globalization;
using System.Net;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Hosting.Settings;

/// <summary>The settings of a node, as read from the configuration.</summary>
internal sealed record NodeSettings
{
    public static readonly string[] Names =
    [
        "Network", "Secret", "Listen", "Peers", "Key", "PreviousKey", "Replicas", "Zone", "Format", "Mdns", "DhtNodes", "Relays", "RelayToken", "RelayOnly",
        "ClusterId", "MemoryQuota", "DiskQuota",
        "Backup", "RestoreFrom", "BackupRetention", "BackupKey", "PreviousBackupKey",
        "PortMapping", "PortGuessing", "Tags", "ShutdownTimeout", "ElectionTimeout", "MaxDatagramSize", "CongestionControl", "DataDirectory", "Name",
        "Groups", "Collections", "Locks", "Networks", "Allow",
    ];

    public string? Network { get; init; }

    public Allowances Allow { get; init; }

    /// <summary>The node's display name, or null to use the host name.</summary>
    public string? Name { get; init; }

    /// <summary>The node identity key, or null to generate a key.</summary>
    public SecretKey? Secret { get; init; }

    /// <summary>The network key, or null if the network has no key.</summary>
    public string? Key { get; init; }

    /// <summary>The previous network key, during key rotation.</summary>
    public string? PreviousKey { get; init; }

    /// <summary>
    /// The number of voters for groups and collections that specify no safety mode. If null, they use <c>Safety.Available</c>.
    /// </summary>
    public int? Replicas { get; init; }

    /// <summary>The node's failure domain, or null if it is unknown.</summary>
    public string? Zone { get; init; }

    public string? ClusterId { get; init; }

    public string? Backup { get; init; }

    public string? RestoreFrom { get; init; }

    public string? BackupKey { get; init; }

    public string? PreviousBackupKey { get; init; }

    public TimeSpan? BackupRetention { get; init; }

    public string? MemoryQuota { get; init; }

    public string? DiskQuota { get; init; }

    /// <summary>The default serialization format, or null if it is not configured.</summary>
    public DatumFormat? Format { get; init; }

    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [];

    /// <summary>The addresses of the seed nodes. Host names are not resolved yet.</summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>Whether peers are discovered on the local network.</summary>
    public bool Mdns { get; init; }

    /// <summary>The Mainline DHT nodes used for discovery.</summary>
    public IReadOnlyList<string> DhtNodes { get; init; } = [];

    /// <summary>
    /// Relays for peers that cannot be reached directly. The single value <c>public</c> selects the public iroh relays, which the company
    /// n0 operates.
    /// </summary>
    public IReadOnlyList<string> Relays { get; init; } = [];

    /// <summary>The access token for private relays.</summary>
    public string? RelayToken { get; init; }

    public bool RelayOnly { get; init; }

    /// <summary>Whether the node asks its router to forward a port.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether NAT traversal may guess ports.</summary>
    public bool PortGuessing { get; init; } = true;

    public IReadOnlyList<Tag> Tags { get; init; } = [];

    /// <summary>The time limit for leaving the network, or null for the default.</summary>
    public TimeSpan? ShutdownTimeout { get; init; }

    public TimeSpan? ElectionTimeout { get; init; }

    /// <summary>The maximum datagram size in bytes, or null for the default.</summary>
    public int? MaxDatagramSize { get; init; }

    public CongestionControl? CongestionControl { get; init; }

    /// <summary>The directory in which the identity, groups and collections are persisted, or null to keep them only in memory.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>Reads and checks the section.</summary>
    /// <exception cref="MosaikConfigurationException">A setting is invalid. The message names the key and the problem.</exception>
    public static NodeSettings Read(SettingsSection section)
    {
        section.RejectUnknownKeys(Names);
        return new NodeSettings
        {
            Network = section.Value<string?>(nameof(Network), SettingText.Read, null),
            Allow = section.List(nameof(Allow), ReadAllowance).Aggregate(Allowances.None, static (all, next) => all | next),
            Name = section.Value<string?>(nameof(Name), ReadName, null),
            Secret = section.Value(nameof(Secret), static text => SecretKey.FromText(text), null),
            Key = section.Value<string?>(nameof(Key), NetworkKey.Read, null),
            PreviousKey = section.Value<string?>(nameof(PreviousKey), NetworkKey.Read, null),
            Replicas = section.Value(nameof(Replicas), ReadReplicas, null),
            Zone = section.Value<string?>(nameof(Zone), ReadName, null),
            ClusterId = section.Value<string?>(nameof(ClusterId), ReadClusterId, null),
            Backup = section.Value<string?>(nameof(Backup), SettingText.Read, null),
            RestoreFrom = section.Value<string?>(nameof(RestoreFrom), SettingText.Read, null),
            BackupKey = section.Value<string?>(nameof(BackupKey), SettingText.Read, null),
            PreviousBackupKey = section.Value<string?>(nameof(PreviousBackupKey), SettingText.Read, null),
            BackupRetention = section.Value(nameof(BackupRetention), static text => (TimeSpan?)DurationText.Parse(text), null),
            MemoryQuota = section.Value<string?>(nameof(MemoryQuota), ReadQuota, null),
            DiskQuota = section.Value<string?>(nameof(DiskQuota), ReadQuota, null),
            Format = section.Value(nameof(Format), FormatText.Parse, null),
            Listen = section.List(nameof(Listen), NetworkOptions.ParseBindAddress),
            Peers = section.List(nameof(Peers), ReadPeer, ListText.SplitPeers),
            Mdns = section.Value(nameof(Mdns), SwitchText.Parse, false),
            DhtNodes = [.. section.List(nameof(DhtNodes), static text => text).SelectMany(
                static text => text == "public" ? NetworkOptions.PublicDhtNodes : [text])],
            Relays = section.List(nameof(Relays), static text => text),
            RelayToken = section.Value<string?>(nameof(RelayToken), TokenText.Read, null),
            RelayOnly = section.Value(nameof(RelayOnly), SwitchText.Parse, false),
            PortMapping = section.Value(nameof(PortMapping), SwitchText.Parse, true),
            PortGuessing = section.Value(nameof(PortGuessing), SwitchText.Parse, true),
            Tags = section.List(nameof(Tags), static text => Tag.From(SettingText.Read(text))),
            ShutdownTimeout = section.Value(nameof(ShutdownTimeout), static text => (TimeSpan?)DurationText.Parse(text), null),
            ElectionTimeout = section.Value(nameof(ElectionTimeout), static text => (TimeSpan?)DurationText.Parse(text), null),
            DataDirectory = section.Value<string?>(nameof(DataDirectory), PathText.Read, null),
            CongestionControl = section.Value(nameof(CongestionControl), ReadCongestionControl, null),
            MaxDatagramSize = section.Value(nameof(MaxDatagramSize), static text => (int?)int.Parse(text, CultureInfo.InvariantCulture), null),
        };
    }

    private static CongestionControl? ReadCongestionControl(string text) => text.ToUpperInvariant() switch
    {
        "CUBIC" => Quic.CongestionControl.Cubic,
        "BBR" => Quic.CongestionControl.Bbr,
        _ => throw new FormatException("the value must be Cubic or Bbr"),
    };

    private static Allowances ReadAllowance(string text) => text.All(char.IsAsciiLetter) && Enum.TryParse<Allowances>(text, ignoreCase: true, out var allowance)
        ? allowance
        : throw new FormatException($"each item must be one of {string.Join(", ", Enum.GetNames<Allowances>()[1..])}");

    private static string ReadName(string text) => SettingText.Read(text) is var name && RecentNames.IsValidName(name)
        ? name
        : throw new FormatException(
            $"the value must have at most {RecentNames.MaxLength} characters, none of them invisible");

    private static string ReadQuota(string text) => SettingText.Read(text) is var quota && QuotaSetting.Parse(quota) is not null
        ? quota
        : throw new FormatException($"the value {QuotaSetting.Requirement}");

    private static string ReadClusterId(string text) => SettingText.Read(text) is var id && Guid.TryParse(id, out _)
        ? id
        : throw new FormatException("the value must be the UUID that 'mosaik status' shows; omit the setting for the first deployment");

    private static string ReadPeer(string text) =>
        PeerSetting.Validate(text) is { } problem ? throw new FormatException(problem) : text;

    private static int? ReadReplicas(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
        ? count
        : throw new FormatException("the value must be the number of voting replicas, such as 3");
}
