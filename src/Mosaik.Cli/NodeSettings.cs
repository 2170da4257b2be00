using System.CommandLine;
using Microsoft.Extensions.Logging;
using Mosaik.Cli.Commands;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>The settings of a command's node, read from the command line.</summary>
internal sealed record NodeSettings(NetworkId Network, NetworkOptions Options)
{
    public LogLevel LogLevel { get; init; } = LogLevel.Warning;

    /// <summary>The log categories that are limited to warnings and errors.</summary>
    public IReadOnlyList<string> QuietCategories { get; init; } = [];

    /// <summary>Whether the node's address is printed at startup.</summary>
    public bool ShowsAddress { get; init; } = true;

    /// <summary>
    /// The text that follows "interrupted before" in the error message when the command is interrupted, such as "the peers were listed".
    /// Null for a long-running command, which exits successfully when interrupted.
    /// </summary>
    public string? InterruptedBeforeText { get; init; }

    /// <summary>Reads the options that <see cref="NodeOptions.AddTo"/> has added.</summary>
    public static NodeSettings FromCommandLine(ParseResult parseResult) =>
        new(NetworkId.From(parseResult.GetRequiredValue(NodeOptions.Network)), ReadOptions(parseResult))
        {
            LogLevel = parseResult.GetValue(NodeOptions.Verbose) ? LogLevel.Debug : LogLevel.Warning,
        };

    /// <summary>Reads the node's options. A command-line option that the command does not have keeps its default.</summary>
    public static NetworkOptions ReadOptions(ParseResult parseResult) => ReadRelays(parseResult) with
    {
        Reach = parseResult.GetValue(NodeOptions.ReachOption),
        Allow = Allowances.NoPeers, // a command prints its address for other nodes, and explains a timeout itself
        Name = parseResult.GetValue(NodeOptions.Name),
        SecretKey = NodeOptions.Secret.ReadValue(parseResult) is { } secret ? SecretKey.FromText(secret) : null,
        Key = NodeOptions.NetworkKeyOption.ReadValue(parseResult),
        PreviousKey = NodeOptions.PreviousKey.ReadValue(parseResult),
        DataDirectory = parseResult.GetValue(NodeOptions.DataDirectory),
        BindAddresses = parseResult.GetValue(NodeOptions.Listen) ?? [],
        Peers = parseResult.GetValue(NodeOptions.Peers) ?? [],
        Discovery = ReadDiscoveryOptions(parseResult, NodeOptions.Tags),
        Mdns = parseResult.GetValue(NodeOptions.Mdns),
        DhtNodes = parseResult.GetValue(NodeOptions.Dht) ?? [],
        DhtScheme = parseResult.GetValue(NodeOptions.DhtSchemeOption),
        RelayToken = NodeOptions.GetRelayToken(parseResult),
        RelayOnly = parseResult.GetValue(NodeOptions.RelayOnly) && !parseResult.GetValue(BootstrapCommand.NoRelay),
        PortMapping = !parseResult.GetValue(NodeOptions.NoPortMapping),
        PortGuessing = !parseResult.GetValue(NodeOptions.NoPortGuessing),
    };

    /// <summary>
    /// Reads the settings for a read-only command, which normally joins as an observer that other nodes do not list. If no discovery method
    /// is configured, other nodes must connect to this node, so it joins as a regular node instead.
    /// </summary>
    public static NodeSettings CreateForObserver(ParseResult parseResult)
    {
        var settings = FromCommandLine(parseResult);
        var options = settings.Options;
        return settings with { Options = options with { Discovery = options.Discovery with { IsObserver = options.CanFindPeers } } };
    }

    public NodeSettings WithRttProbes() => this with { Options = Options with { Discovery = Options.Discovery with { RttProbe = RttProbe.Always } } };

    public static DiscoveryOptions ReadDiscoveryOptions(ParseResult parseResult, Option<string[]> tags)
    {
        var options = new DiscoveryOptions();
        return options with
        {
            Tags = [.. (parseResult.GetValue(tags) ?? []).Select(Tag.From)],
            PurgeAfter = parseResult.GetValue(NodeOptions.PurgeAfter) ?? options.PurgeAfter,
            AnnounceInterval = parseResult.GetValue(NodeOptions.AnnounceInterval) ?? options.AnnounceInterval,
        };
    }

    /// <summary>Sets the relays only if the command line chooses them, because <c>--reach</c> supplies their default.</summary>
    private static NetworkOptions ReadRelays(ParseResult parseResult) => parseResult.GetValue(NodeOptions.Relays) switch
    {
        _ when parseResult.GetValue(BootstrapCommand.NoRelay) => new() { Relay = RelayMode.Disabled },
        [_, ..] urls => new() { Relay = RelayMode.FromSetting(urls) },
        _ => new(),
    };
}
