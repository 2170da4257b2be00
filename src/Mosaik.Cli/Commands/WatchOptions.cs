using System.CommandLine;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Commands;

/// <summary>The options and helpers shared by the commands that monitor a network.</summary>
internal static class WatchOptions
{
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Option<TimeSpan?> Interval = NodeOptions.Timer(
        "--interval", "How often each node is polled; at least 100ms. Default: 500ms.");

    private static readonly Option<string[]> Names = new("--name")
    {
        HelpName = "TEXT",
        Description = "The name of a stream, collection or tag that no node reports, to show instead of its id. Can be repeated.",
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
        AllowMultipleArgumentsPerToken = false,
        CustomParser = NodeOptions.ParseNames,
    };

    /// <inheritdoc cref="NodeOptions.AddTo"/>
    public static void AddTo(Command command, bool hasDataOption = true)
    {
        command.Options.Add(Interval);
        command.Options.Add(Names);
        NodeOptions.AddTo(command, hasDataOption);
        command.Validators.Add(static result =>
        {
            if (NodeOptions.TryGetDuration(result, Interval) < TimeSpan.FromMilliseconds(100))
                result.AddError("--interval must be at least 100ms");
        });
    }

    public static TimeSpan IntervalOf(ParseResult parsed) => parsed.GetValue(Interval) ?? DefaultInterval;

    public static Watcher Watch(Node node) =>
        node.Network.Monitor.Watch(new WatchSettings { Interval = IntervalOf(node.Parsed), Names = node.Parsed.GetValue(Names) ?? [] });

    /// <summary>Returns the network overview as soon as it is complete, or after <paramref name="wait"/>.</summary>
    /// <exception cref="ToolException">No node was found.</exception>
    public static async Task<NetworkOverview> SettleAsync(Node node, Watcher watcher, TimeSpan wait, CancellationToken cancellation) =>
        await watcher.SettleAsync(wait, cancellation) is { Nodes.Count: > 0 } overview
            ? overview
            : throw await SeedDiagnostics.NoPeersErrorAsync(node, wait, cancellation);
}
