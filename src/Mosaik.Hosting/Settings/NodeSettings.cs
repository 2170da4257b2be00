using System.Globalization;
using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Hosting.Settings;

/// <summary>What the configuration says about a node.</summary>
internal sealed record NodeSettings
{
    /// <summary>The keys of the section.</summary>
    public static readonly string[] Names =
    [
        "Network", "Secret", "Listen", "Peers", "Key", "PreviousKey", "Replicas", "Zone", "Format", "Mdns", "DhtNodes", "Relays", "RelayToken", "RelayOnly",
        "ClusterId",
        "PortMapping", "PortGuessing", "Tags", "ShutdownTimeout", "ElectionTimeout", "MaxDatagramSize", "CongestionControl", "DataDirectory", "Name",
        "Groups", "Collections", "Networks",
    ];

    /// <summary>The network's name; null = not set.</summary>
    public string? Network { get; init; }

    /// <summary>What people call the node; null = as its host.</summary>
    public string? Name { get; init; }

    /// <summary>The identity; null = a new one.</summary>
    public SecretKey? Secret { get; init; }

    /// <summary>What all nodes of the network have to know; null = nothing.</summary>
    public string? Key { get; init; }

    /// <summary>The key before, while it is being changed.</summary>
    public string? PreviousKey { get; init; }

    /// <summary>The voters of groups and collections that name no safety; null = they are available.</summary>
    public int? Replicas { get; init; }

    /// <summary>The failure domain of the node; null = unknown.</summary>
    public string? Zone { get; init; }

    public string? ClusterId { get; init; }

    /// <summary>The format of the application's values; null = not set.</summary>
    public DatumFormat? Format { get; init; }

    /// <summary>Addresses to bind.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [];

    /// <summary>Addresses of first contact, host names not yet looked up.</summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>Whether peers are found on the local network.</summary>
    public bool Mdns { get; init; }

    /// <summary>Nodes of the Mainline DHT through which peers are found.</summary>
    public IReadOnlyList<string> DhtNodes { get; init; } = [];

    /// <summary>Relays for peers that cannot be reached directly; <c>public</c> alone for those of n0.</summary>
    public IReadOnlyList<string> Relays { get; init; } = [];

    /// <summary>What private relays want to see.</summary>
    public string? RelayToken { get; init; }

    /// <summary>Whether everything goes through relays.</summary>
    public bool RelayOnly { get; init; }

    /// <summary>Whether its router is asked to forward a port.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether it guesses ports with its peers.</summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>The node's roles.</summary>
    public IReadOnlyList<Tag> Tags { get; init; } = [];

    /// <summary>How long leaving may take; null = the default.</summary>
    public TimeSpan? ShutdownTimeout { get; init; }

    /// <summary>The election timeout of groups and collections; null = the default.</summary>
    public TimeSpan? ElectionTimeout { get; init; }

    /// <summary>Bytes of the largest datagram; null = the default.</summary>
    public int? MaxDatagramSize { get; init; }

    /// <summary>How fast the node sends; null = the default.</summary>
    public CongestionControl? CongestionControl { get; init; }

    /// <summary>Where identity, groups and collections are kept; null = in memory.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>Reads and checks the section.</summary>
    /// <exception cref="MosaikConfigurationException">Names the key and what is wrong with it.</exception>
    public static NodeSettings Read(SettingsSection section)
    {
        section.Expect(Names);
        return new NodeSettings
        {
            Network = section.Value<string?>(nameof(Network), SettingText.Read, null),
            Name = section.Value<string?>(nameof(Name), ReadName, null),
            Secret = section.Value(nameof(Secret), static text => SecretKey.FromText(text), null),
            Key = section.Value<string?>(nameof(Key), NetworkKey.Read, null),
            PreviousKey = section.Value<string?>(nameof(PreviousKey), NetworkKey.Read, null),
            Replicas = section.Value(nameof(Replicas), ReadReplicas, null),
            Zone = section.Value<string?>(nameof(Zone), ReadName, null),
            ClusterId = section.Value<string?>(nameof(ClusterId), ReadClusterId, null),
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

    private static string ReadName(string text) => SettingText.Read(text) is var name && RecentNames.IsName(name)
        ? name
        : throw new FormatException(
            $"the value must have at most {RecentNames.MaxLength} characters, none of them invisible");

    private static string ReadClusterId(string text) => SettingText.Read(text) is var id && Guid.TryParse(id, out _)
        ? id
        : throw new FormatException("the value must be the UUID that 'mosaik status' shows; omit the setting for the first deployment");

    private static string ReadPeer(string text) =>
        PeerSetting.ProblemOf(text) is { } problem ? throw new FormatException(problem) : text;

    private static int? ReadReplicas(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
        ? count
        : throw new FormatException("the value must be the number of voting replicas, such as 3");
}
