using System.CommandLine;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Commands;

/// <summary>The options and helpers shared by the commands that monitor a network.</summary>
internal static class WatchOptions
{
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Option<TimeSpan?> Interval = NodeOptions.CreateTimeoutOption(
        "--interval", "How often each node is polled; at least 100ms. Default: 500ms.");

    private static readonly ListOption<string> Names = new("--name")
    {
        HelpName = "TEXT",
        Description = "The name of a stream, collection or tag that no node reports, to show instead of its id. Can be repeated.",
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

    public static TimeSpan GetInterval(ParseResult parseResult) => parseResult.GetValue(Interval) ?? DefaultInterval;

    public static Watcher StartWatcher(CommandContext context, TimeSpan patience = default) => context.Network.Monitor.CreateWatcher(
        new WatchSettings { Interval = GetInterval(context.ParseResult), Patience = patience, Names = context.ParseResult.GetValue(Names) ?? [] });

    /// <summary>Returns the network overview as soon as it is complete, or after <paramref name="timeout"/>.</summary>
    /// <exception cref="ToolException">No node was found.</exception>
    public static async Task<NetworkOverview> WaitForOverviewAsync(CommandContext context, Watcher watcher, TimeSpan timeout, CancellationToken cancellation) =>
        await watcher.WaitUntilSettledAsync(timeout, cancellation) is { Nodes.Count: > 0 } overview
            ? overview
            : throw await SeedDiagnostics.CreateNoPeersErrorAsync(context, timeout, cancellation);
}
