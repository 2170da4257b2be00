using System.CommandLine;
using System.Text.Json;
using Mosaik.Cli.Watching;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Commands;

/// <summary>
/// <c>mosaik events</c>: prints the events of a network and their causes. A watcher periodically produces an overview of the network, with
/// numbered events. With <c>--follow</c>, the command prints the events whose numbers are new.
/// </summary>
internal static class EventsCommand
{
    /// <summary>Printing lags by this many overviews, because a node's name arrives later than the event of its join.</summary>
    private const int PrintDelayInOverviews = 3;

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);

    private static readonly Option<bool> Follow = new("--follow", "-f") { Description = "Keeps running and prints each new event." };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait", "The longest time to wait for the nodes to answer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("events", "Prints the last 200 events of a network, with their causes.")
        {
            NodeOptions.Network, Follow, Wait,
        };
        WatchOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parseResult, cancellation) =>
        {
            // Ctrl+C is the normal way to stop --follow. Otherwise it is an error: "interrupted before the events were listed".
            var interruptedBefore = parseResult.GetValue(Follow) ? null : "the events were listed";
            var settings = NodeSettings.CreateForObserver(parseResult) with { ShowsAddress = false, InterruptedBeforeText = interruptedBefore };
            return CommandContext.RunAsync(parseResult, settings, RunAsync, cancellation);
        });
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.StartWatcher(context);
        var timeout = context.ParseResult.GetValue(Wait) ?? DefaultWait;
        var isFollowing = context.ParseResult.GetValue(Follow);
        var overview = isFollowing
            ? await watcher.WaitUntilSettledAsync(timeout, cancellation) // until the initial discovery and polling are complete
            : await WatchOptions.WaitForOverviewAsync(context, watcher, timeout, cancellation);
        var lastPrintedNumber = GetLastEventNumber(overview);
        // The initial list omits transient events: the joins and leaves of short-lived nodes, such as CLI commands.
        await PrintAsync(context, overview with { TransientEvents = [] }, afterNumber: 0, lastPrintedNumber);
        var delayedNumbers = new Queue<long>();
        while (isFollowing)
        {
            overview = await watcher.WaitForNextAsync(cancellation);
            delayedNumbers.Enqueue(GetLastEventNumber(overview));
            if (delayedNumbers.Count < PrintDelayInOverviews)
                continue;
            var lastPrintableNumber = Math.Max(lastPrintedNumber, delayedNumbers.Dequeue());
            await PrintAsync(context, overview, lastPrintedNumber, lastPrintableNumber);
            lastPrintedNumber = lastPrintableNumber;
        }

        return ExitCode.Success;
    }

    private static long GetLastEventNumber(NetworkOverview overview) =>
        overview.Events.Concat(overview.TransientEvents).Select(static item => item.Number).DefaultIfEmpty().Max();

    private static async Task PrintAsync(CommandContext context, NetworkOverview overview, long afterNumber, long lastNumber)
    {
        var events = overview.Events.Concat(overview.TransientEvents).Where(item => item.Number > afterNumber && item.Number <= lastNumber);
        var output = context.ParseResult.InvocationConfiguration.Output;
        foreach (var item in events.OrderBy(static item => (item.At, item.Number)))
            await output.WriteLineAsync(context.IsJsonOutput ? FormatJson(item) : HealthText.FormatEvent(item, overview.At));
    }

    internal static string FormatJson(EventView item) => JsonLine.Format(
        ("at", OverviewJson.FormatTime(item.At)), ("text", item.Text), ("cause", item.Reason.Length > 0 ? item.Reason : null), ("node", item.Data.Peer),
        ("subject", item.Data.Subject), ("reportedBy", item.Reporters.Select(static reporter => reporter.ToString())),
        ("health", OverviewJson.FormatHealth(item.Level)), ("event", GetEventName(item.Data.Kind)));

    private static string GetEventName(NodeEventKind kind) => kind switch
    {
        NodeEventKind.Forgotten => "expired",
        NodeEventKind.Silent => "unresponsive",
        NodeEventKind.Back => "recovered",
        NodeEventKind.TakenBack => "rolledBack",
        NodeEventKind.GroupEnded => "groupFailed",
        NodeEventKind.TooSlow => "slowConsumer",
        NodeEventKind.ClocksDiffer => "clockSkew",
        NodeEventKind.OtherNetwork => "networkMismatch",
        NodeEventKind.IdentityShared => "identityConflict",
        NodeEventKind.IdentityFree => "identityConflictResolved",
        _ => JsonNamingPolicy.CamelCase.ConvertName(kind.ToString()),
    };
}
