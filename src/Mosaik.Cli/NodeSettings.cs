using System.CommandLine;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Cli.Commands;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>What a command's options say about its node.</summary>
internal sealed record NodeSettings
{
    /// <summary>The network.</summary>
    public required NetworkId Network { get; init; }

    /// <summary>What it is called; null = as the command and the host.</summary>
    public string? Name { get; init; }

    /// <summary>The identity as text; null = a new key.</summary>
    public string? Secret { get; init; }

    /// <summary>The key of the network; null = it has none.</summary>
    public string? Key { get; init; }

    /// <summary>The one before, while it is being changed.</summary>
    public string? PreviousKey { get; init; }

    /// <summary>Where it keeps its identity and its collections; null = nowhere.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>Addresses to bind.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [];

    /// <summary>Peers to contact at the start, and again whenever they were lost: <c>ID@HOST:PORT</c>.</summary>
    public IReadOnlyList<string> BootstrapPeers { get; init; } = [];

    /// <summary>Whether it searches on the local network.</summary>
    public bool Mdns { get; init; }

    /// <summary>Nodes of the DHT to search through; none = not in the DHT.</summary>
    public IReadOnlyList<string> DhtNodes { get; init; } = [];

    /// <summary>What the nodes keep in the DHT.</summary>
    public DhtScheme DhtScheme { get; init; }

    /// <summary>Relays for peers that it cannot reach directly.</summary>
    public RelayMode Relay { get; init; } = RelayMode.Disabled;

    /// <summary>What these want to see.</summary>
    public string? RelayToken { get; init; }

    /// <summary>Whether everything goes through them.</summary>
    public bool RelayOnly { get; init; }

    /// <summary>Whether its router is asked to forward a port.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether it guesses ports with its peers.</summary>
    public bool PortGuessing { get; init; } = true;

    /// <summary>How it finds its peers otherwise.</summary>
    public DiscoveryOptions Discovery { get; init; } = new();

    /// <summary>The least severe lines on stderr.</summary>
    public LogLevel LogLevel { get; init; } = LogLevel.Warning;

    /// <summary>Categories of which only warnings are shown.</summary>
    public IReadOnlyList<string> Quieter { get; init; } = [];

    /// <summary>Whether its own address is printed at the start.</summary>
    public bool ShowsAddress { get; init; } = true;

    /// <summary>
    /// What has not happened yet while the command runs, to follow "interrupted before". Null for a command without an end of its own, for
    /// which to be interrupted is a success.
    /// </summary>
    public string? Goal { get; init; }

    /// <summary>The settings of a command that has the options of <see cref="NodeOptions.AddTo"/>.</summary>
    public static NodeSettings Of(ParseResult parsed) => new()
    {
        Network = NetworkId.From(parsed.GetRequiredValue(NodeOptions.Network)),
        Name = parsed.GetValue(NodeOptions.Name),
        Secret = NodeOptions.Secret.ValueOf(parsed),
        Key = NodeOptions.Key.ValueOf(parsed),
        DataDirectory = parsed.GetValue(NodeOptions.Data),
        Listen = parsed.GetValue(NodeOptions.Listen) ?? [],
        BootstrapPeers = parsed.GetValue(NodeOptions.Peers) ?? [],
        Discovery = DiscoveryOf(parsed) with { Tags = [.. (parsed.GetValue(NodeOptions.Tags) ?? []).Select(Tag.From)] },
        Mdns = parsed.GetValue(NodeOptions.Mdns),
        DhtNodes = parsed.GetValue(NodeOptions.Dht) ?? [],
        DhtScheme = parsed.GetValue(NodeOptions.Scheme),
        Relay = RelayMode.FromSetting(parsed.GetValue(NodeOptions.Relays) ?? []),
        RelayToken = NodeOptions.RelayTokenOf(parsed),
        RelayOnly = parsed.GetValue(NodeOptions.RelayOnly),
        PortMapping = !parsed.GetValue(NodeOptions.NoPortMapping),
        PortGuessing = !parsed.GetValue(NodeOptions.NoPortGuessing),
        LogLevel = parsed.GetValue(NodeOptions.Verbose) ? LogLevel.Debug : LogLevel.Warning,
    };

    /// <summary>
    /// The settings of a command that looks at a network without changing it. A command that has no way to find a node can only be a
    /// seed node for others, so it joins as a member.
    /// </summary>
    public static NodeSettings OfObserver(ParseResult parsed)
    {
        var settings = Of(parsed);
        var searches = settings.BootstrapPeers.Count > 0 || settings.Mdns || settings.DhtNodes.Count > 0;
        return settings with { Discovery = settings.Discovery with { IsObserver = searches } };
    }

    /// <summary>The same settings for a command that shows the round-trip time to every node.</summary>
    public NodeSettings WithRoundTrips() => this with { Discovery = Discovery with { RttProbe = RttProbe.Always } };

    /// <summary>The intervals that were given.</summary>
    public static DiscoveryOptions DiscoveryOf(ParseResult parsed)
    {
        var options = new DiscoveryOptions();
        return options with
        {
            PurgeAfter = parsed.GetValue(NodeOptions.PurgeAfter) ?? options.PurgeAfter,
            AnnounceInterval = parsed.GetValue(NodeOptions.AnnounceInterval) ?? options.AnnounceInterval,
        };
    }
}
