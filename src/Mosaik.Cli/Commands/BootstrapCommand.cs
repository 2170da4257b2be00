using System.CommandLine;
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

    public static readonly ListOption<string> Peers = new("--peers", "--peer", "-p")
    {
        HelpName = NodeOptions.PeerSyntax,
        Description = NodeOptions.PeersHelp,
        CustomParser = NodeOptions.ParsePeers,
    };

    public static readonly ListOption<string> Tags = new("--tags", "--tag", "-t")
    {
        Description =
            "The tags of this node, which other nodes can use to select it. Can be repeated or comma-separated.",
        DefaultValueFactory = _ => ["bootstrap"],
        CustomParser = static result => [.. NodeOptions.SplitValues(result).Select(tag => NodeOptions.ParseValue(result, tag, SettingText.Read))],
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
            Network, Peers, Tags, NodeOptions.Listen, NodeOptions.Name, NodeOptions.DataDirectory, NoRelay,
        };
        NodeOptions.Secret.AddTo(command);
        NodeOptions.PreviousKey.AddTo(command);
        Verbosity.AddTo(command);
        NodeOptions.AddConnectivityOptionsTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(NodeOptions.DataDirectory) is not null && result.GetResult(Network) is null)
                result.AddError("--data requires --network-id, because a data directory belongs to one network");
        });
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(parseResult, CreateSettings(parseResult), RunAsync, cancellation));
        return command;
    }

    private static NodeSettings CreateSettings(ParseResult parseResult) => new(
        parseResult.GetValue(Network) is { } network ? NetworkId.From(network) : (NetworkId)UniqueId.Random(RandomSource.Cryptographic),
        NodeSettings.ReadOptions(parseResult) with
        {
            Peers = parseResult.GetValue(Peers) ?? [],
            Discovery = NodeSettings.ReadDiscoveryOptions(parseResult, Tags),
        })
    {
        Serves = true,
        LogLevel = Verbosity.GetLogLevel(parseResult),
        // The node's address must be the first line of output. These log categories would write before the address is printed, and the
        // startup messages contain the same information.
        QuietCategories = Verbosity.IsVerbose(parseResult) ? [] : ["Mosaik.Quic", "Mosaik.Networking"],
        ShowsAddress = !Verbosity.IsQuiet(parseResult),
    };

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        var (network, parseResult, logger) = (context.Network, context.ParseResult, context.Logging.CreateLogger("Mosaik.Bootstrap"));
        await context.AddressPrinted.WaitAsync(cancellation).ConfigureAwait(false);
        if (context.Settings.Options is { SecretKey: null, DataDirectory: null })
            BootstrapLog.RandomKey(logger);
        if (parseResult.GetValue(Network) is null)
            BootstrapLog.RandomNetwork(logger);
        BootstrapLog.Started(logger);
        BootstrapLog.PublicId(logger, network.Local.Id);
        BootstrapLog.Network(logger, network.NetworkId);
        BootstrapLog.Tags(logger, FormatList((parseResult.GetValue(Tags) ?? []).Select(t => $"{t} = {Tag.From(t)}")));
        BootstrapLog.Peers(logger, FormatList(context.Settings.Options.Peers));
        BootstrapLog.Addresses(logger, FormatList(network.Local.Address.EndPoints.Select(static e => e.ToString())));
        BootstrapLog.Relays(logger, parseResult.GetValue(NoRelay) ? "disabled" : FormatList(network.Local.Address.Relays));
        await network.Completion.WaitAsync(cancellation).ConfigureAwait(false);
        return ExitCode.Success;
    }

    private static string FormatList(IEnumerable<string> items) => string.Join(", ", items) is { Length: > 0 } text ? text : "none";
}
