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
    // A command prints its address for other nodes, explains a timeout itself, waits for its data, and modifies no value that it reads.
    private const Allowances CommonAllowances = Allowances.NoPeers | Allowances.TemporaryDirectory | Allowances.EarlyReads | Allowances.SharedValues;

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

    /// <summary>
    /// Whether the command offers something of its own to other nodes, so that the rules for a node that leaves its machine apply. Any
    /// other command is a client of a network whose nodes have already met those rules, or have been allowed not to.
    /// </summary>
    public bool Serves { get; init; }

    /// <summary>The rules for the data that a serving command stores. The start checks them, so that one error names all missing options.</summary>
    public Allowances StorageRules { get; init; }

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
        RustCompatible = parseResult.GetValue(NodeOptions.RustCompatible),
        Allow = CommonAllowances,
        Format = DatumFormat.Postcard, // the encoding of the CLI's own types; a command adopts the format of existing members
        IsFormatChosen = false,
        ReportsHealth = false,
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
        var options = settings.ApplyReach();
        return settings with { Options = options with { Discovery = options.Discovery with { IsObserver = options.CanFindPeers } } };
    }

    /// <summary>Returns the options with which the command's node starts.</summary>
    public NetworkOptions GetStartOptions() => ApplyReach() with
    {
        Allow = Options.Allow | (Serves ? Allowances.None : Allowances.OpenNetwork | Allowances.NoQuorum | Allowances.NoPersistence),
        Origin = Options.Origin with { FindStorageRules = () => Serves ? StorageRules : Allowances.None },
    };

    /// <summary>Explains the library's refusal of a node in terms of command-line options.</summary>
    public static string DescribeUnmetRules(Allowances rules)
    {
        (Allowances Rule, string Text)[] texts =
        [
            (Allowances.OpenNetwork, "--network-key (or MOSAIK_KEY), because anyone who can reach the node could otherwise read and change its data"),
            (Allowances.NoQuorum, "--safety majority:N, where N is the number of voters, or --safety available, which can lose writes in a partition"),
            (Allowances.NoPersistence, "--data, because restarts could otherwise lose all data"),
            (Allowances.NetworkDirectory, "--data on a local disk, because a network file system does not lock and flush files reliably"),
        ];
        return $"this node needs {string.Join("; and ", texts.Where(text => rules.HasFlag(text.Rule)).Select(static text => text.Text))}. "
            + "For a network with Rust nodes, or without a key, pass --rust-compatible";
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

    /// <summary>Unlike a program's node, a command with only a data directory still looks for the other nodes on this machine.</summary>
    private NetworkOptions ApplyReach() =>
        SingleNode.IsUnconnected(Options) && Options is { Key: null, Origin.Deployment: null } ? Options with { Reach = Reach.ThisMachine } : Options;

    /// <summary>Sets the relays only if the command line chooses them, because <c>--reach</c> supplies their default.</summary>
    private static NetworkOptions ReadRelays(ParseResult parseResult) => parseResult.GetValue(NodeOptions.Relays) switch
    {
        _ when parseResult.GetValue(BootstrapCommand.NoRelay) => new() { Relay = RelayMode.Disabled },
        [_, ..] urls => new() { Relay = RelayMode.FromSetting(urls) },
        _ => new(),
    };
}
