using System.CommandLine;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik bootstrap</c>: runs a seed node, through which other nodes join a network.</summary>
internal static class BootstrapCommand
{
    public const string Name = "bootstrap";

    public static readonly Option<string?> Network = new("--network-id", "--network", "-n")
    {
        Description = "The network name, or its id as 64 hexadecimal digits. Default: a random id.",
        CustomParser = NodeOptions.ParseName,
    };

    public static readonly Option<string[]> Peers = new("--peers", "--peer", "-p")
    {
        HelpName = NodeOptions.PeerSyntax,
        Description = NodeOptions.PeersHelp,
        CustomParser = NodeOptions.ParsePeers,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
        AllowMultipleArgumentsPerToken = false,
    };

    public static readonly Option<string[]> Tags = new("--tags", "--tag", "-t")
    {
        Description =
            "The tags of this node, which other nodes can use to select it. Can be repeated or comma-separated.",
        DefaultValueFactory = _ => ["bootstrap"],
        Arity = ArgumentArity.OneOrMore,
        AllowMultipleArgumentsPerToken = false,
        CustomParser = static result => [.. NodeOptions.ItemsOf(result).Select(tag => NodeOptions.Read(result, tag, SettingText.Read))],
    };

    public static readonly Option<bool> NoRelay = new("--no-relay")
    {
        Description =
            "Disables relays, overriding --relay and MOSAIK_BOOTSTRAP_RELAY. The node must be directly reachable.",
    };

    public static Command Create()
    {
        var command = new Command(
            Name,
            "Runs a seed node through which other nodes join a network. Options can also be set as environment "
            + "variables named MOSAIK_BOOTSTRAP_<OPTION>.")
        {
            Network, Peers, Tags, NodeOptions.Listen, NodeOptions.Name, NodeOptions.Data, NoRelay,
        };
        NodeOptions.Secret.AddTo(command);
        NodeOptions.PreviousKey.AddTo(command);
        Verbosity.AddTo(command);
        NodeOptions.AddDiscoveryTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(NodeOptions.Data) is not null && result.GetResult(Network) is null)
                result.AddError("--data requires --network-id, because a data directory belongs to one network");
        });
        command.SetAction((parsed, cancellation) => Node.RunAsync(parsed, Settings(parsed), RunAsync, cancellation));
        return command;
    }

    private static NodeSettings Settings(ParseResult parsed) => new()
    {
        Network = parsed.GetValue(Network) is { } network
            ? NetworkId.From(network)
            : (NetworkId)UniqueId.Random(RandomSource.Cryptographic),
        Name = parsed.GetValue(NodeOptions.Name),
        Secret = NodeOptions.Secret.ValueOf(parsed),
        Key = NodeOptions.Key.ValueOf(parsed),
        PreviousKey = NodeOptions.PreviousKey.ValueOf(parsed),
        DataDirectory = parsed.GetValue(NodeOptions.Data),
        Listen = parsed.GetValue(NodeOptions.Listen) ?? [],
        BootstrapPeers = parsed.GetValue(Peers) ?? [],
        Mdns = parsed.GetValue(NodeOptions.Mdns),
        DhtNodes = parsed.GetValue(NodeOptions.Dht) ?? [],
        DhtScheme = parsed.GetValue(NodeOptions.Scheme),
        Relay = parsed.GetValue(NoRelay) ? RelayMode.Disabled : RelayMode.FromSetting(parsed.GetValue(NodeOptions.Relays) ?? []),
        RelayToken = NodeOptions.RelayTokenOf(parsed),
        RelayOnly = parsed.GetValue(NodeOptions.RelayOnly) && !parsed.GetValue(NoRelay),
        PortMapping = !parsed.GetValue(NodeOptions.NoPortMapping),
        PortGuessing = !parsed.GetValue(NodeOptions.NoPortGuessing),
        Discovery = NodeSettings.DiscoveryOf(parsed) with
        {
            Tags = [.. (parsed.GetValue(Tags) ?? []).Select(Tag.From)],
        },
        LogLevel = Verbosity.LevelOf(parsed),
        // The node's address must be the first line of output. These log categories would write before the address is printed, and the
        // startup messages contain the same information.
        QuietCategories = Verbosity.IsVerbose(parsed) ? [] : ["Mosaik.Quic", "Mosaik.Networking"],
        ShowsAddress = !Verbosity.IsQuiet(parsed),
    };

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        var (network, parsed, logger) = (node.Network, node.Parsed, node.Logging.CreateLogger("Mosaik.Bootstrap"));
        await node.AddressPrinted.WaitAsync(cancellation).ConfigureAwait(false);
        if (node.Settings is { Secret: null, DataDirectory: null })
            BootstrapLog.RandomKey(logger);
        if (parsed.GetValue(Network) is null)
            BootstrapLog.RandomNetwork(logger);
        BootstrapLog.Started(logger);
        BootstrapLog.PublicId(logger, network.Local.Id);
        BootstrapLog.Network(logger, network.NetworkId);
        BootstrapLog.Tags(logger, Text((parsed.GetValue(Tags) ?? []).Select(t => $"{t} = {Tag.From(t)}")));
        BootstrapLog.Peers(logger, Text(node.Settings.BootstrapPeers));
        BootstrapLog.Addresses(logger, Text(network.Local.Address.EndPoints.Select(static e => e.ToString())));
        BootstrapLog.Relays(logger, parsed.GetValue(NoRelay) ? "disabled" : Text(network.Local.Address.Relays));
        await network.Completion.WaitAsync(cancellation).ConfigureAwait(false);
        return ExitCode.Success;
    }

    private static string Text(IEnumerable<string> items) => string.Join(", ", items) is { Length: > 0 } text ? text : "none";
}
