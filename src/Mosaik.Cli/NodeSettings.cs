using System.CommandLine;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Cli.Commands;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>The settings of a command's node, read from the command line.</summary>
internal sealed record NodeSettings
{
    public required NetworkId Network { get; init; }

    /// <summary>The display name. Null uses the command and host name.</summary>
    public string? Name { get; init; }

    /// <summary>The node identity key as text. Null generates a key.</summary>
    public string? Secret { get; init; }

    public string? NetworkKey { get; init; }

    /// <summary>The previous network key during a key rotation.</summary>
    public string? PreviousKey { get; init; }

    /// <summary>The directory for the node's identity and collections. Null disables persistence.</summary>
    public string? DataDirectory { get; init; }

    public IReadOnlyList<IPEndPoint> BindAddresses { get; init; } = [];

    /// <summary>The seed nodes (<c>ID@HOST:PORT</c>). The node contacts them at startup, and again after losing contact.</summary>
    public IReadOnlyList<string> BootstrapPeers { get; init; } = [];

    public bool Mdns { get; init; }

    /// <summary>The DHT bootstrap nodes. An empty list disables DHT discovery.</summary>
    public IReadOnlyList<string> DhtNodes { get; init; } = [];

    public DhtScheme DhtScheme { get; init; }

    /// <summary>The relays for peers that are not directly reachable.</summary>
    public RelayMode Relay { get; init; } = RelayMode.Disabled;

    public string? RelayToken { get; init; }

    public bool RelayOnly { get; init; }

    /// <summary>Whether to ask the local router to forward a port.</summary>
    public bool PortMapping { get; init; } = true;

    /// <summary>Whether to guess ports to traverse a symmetric NAT.</summary>
    public bool PortGuessing { get; init; } = true;

    public DiscoveryOptions Discovery { get; init; } = new();

    public LogLevel LogLevel { get; init; } = LogLevel.Warning;

    /// <summary>The log categories that are limited to warnings and errors.</summary>
    public IReadOnlyList<string> QuietCategories { get; init; } = [];

    /// <summary>Whether the node's address is printed at startup.</summary>
    public bool ShowsAddress { get; init; } = true;

    /// <summary>
    /// The text that follows "interrupted before" in the error message when the command is interrupted, such as "the peers were listed".
    /// Null for a long-running command, which exits successfully when interrupted.
    /// </summary>
    public string? CompletionText { get; init; }

    /// <summary>Reads the options that <see cref="NodeOptions.AddTo"/> has added.</summary>
    public static NodeSettings FromCommandLine(ParseResult parseResult) => new()
    {
        Network = NetworkId.From(parseResult.GetRequiredValue(NodeOptions.Network)),
        Name = parseResult.GetValue(NodeOptions.Name),
        Secret = NodeOptions.Secret.ReadValue(parseResult),
        NetworkKey = NodeOptions.NetworkKeyOption.ReadValue(parseResult),
        DataDirectory = parseResult.GetValue(NodeOptions.DataDirectory),
        BindAddresses = parseResult.GetValue(NodeOptions.Listen) ?? [],
        BootstrapPeers = parseResult.GetValue(NodeOptions.Peers) ?? [],
        Discovery = ReadDiscoveryOptions(parseResult) with { Tags = [.. (parseResult.GetValue(NodeOptions.Tags) ?? []).Select(Tag.From)] },
        Mdns = parseResult.GetValue(NodeOptions.Mdns),
        DhtNodes = parseResult.GetValue(NodeOptions.Dht) ?? [],
        DhtScheme = parseResult.GetValue(NodeOptions.Scheme),
        Relay = RelayMode.FromSetting(parseResult.GetValue(NodeOptions.Relays) ?? []),
        RelayToken = NodeOptions.GetRelayToken(parseResult),
        RelayOnly = parseResult.GetValue(NodeOptions.RelayOnly),
        PortMapping = !parseResult.GetValue(NodeOptions.NoPortMapping),
        PortGuessing = !parseResult.GetValue(NodeOptions.NoPortGuessing),
        LogLevel = parseResult.GetValue(NodeOptions.Verbose) ? LogLevel.Debug : LogLevel.Warning,
    };

    /// <summary>
    /// Reads the settings for a read-only command, which normally joins as an observer that other nodes do not list. If no discovery method
    /// is configured, other nodes must connect to this node, so it joins as a regular node instead.
    /// </summary>
    public static NodeSettings CreateForObserver(ParseResult parseResult)
    {
        var settings = FromCommandLine(parseResult);
        var canDiscover = settings.BootstrapPeers.Count > 0 || settings.Mdns || settings.DhtNodes.Count > 0;
        return settings with { Discovery = settings.Discovery with { IsObserver = canDiscover } };
    }

    public NodeSettings WithRttProbes() => this with { Discovery = Discovery with { RttProbe = RttProbe.Always } };

    public static DiscoveryOptions ReadDiscoveryOptions(ParseResult parseResult)
    {
        var options = new DiscoveryOptions();
        return options with
        {
            PurgeAfter = parseResult.GetValue(NodeOptions.PurgeAfter) ?? options.PurgeAfter,
            AnnounceInterval = parseResult.GetValue(NodeOptions.AnnounceInterval) ?? options.AnnounceInterval,
        };
    }
}
