using System.CommandLine;
using System.Text.Json;
using Mosaik.Cli.Watching;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik events</c>: prints the events of a network and their causes.</summary>
internal static class EventsCommand
{
    /// <summary>How many overview updates an event is delayed by, because a new node's name arrives after its join event.</summary>
    private const int DelayUpdates = 3;

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);

    private static readonly Option<bool> Follow = new("--follow", "-f") { Description = "Keeps running and prints each new event." };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "The longest time to wait for the nodes to answer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("events", "Prints the last 200 events of a network, with their causes.")
        {
            NodeOptions.Network, Follow, Wait,
        };
        WatchOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.ForObserver(parsed) with { ShowsAddress = false, Goal = parsed.GetValue(Follow) ? null : "the events were listed" }, RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.Watch(node);
        var (wait, follows) = (node.Parsed.GetValue(Wait) ?? DefaultWait, node.Parsed.GetValue(Follow));
        var overview = follows ? await watcher.SettleAsync(wait, cancellation) : await WatchOptions.SettleAsync(node, watcher, wait, cancellation);
        var printed = LastEventNumber(overview);
        await PrintAsync(node, overview with { TransientEvents = [] }, 0, printed);
        var delayed = new Queue<long>();
        while (follows)
        {
            overview = await watcher.NextAsync(cancellation);
            delayed.Enqueue(LastEventNumber(overview));
            if (delayed.Count < DelayUpdates)
                continue;
            var printable = Math.Max(printed, delayed.Dequeue());
            await PrintAsync(node, overview, printed, printable);
            printed = printable;
        }

        return ExitCode.Success;
    }

    private static long LastEventNumber(NetworkOverview overview) => overview.Events.Concat(overview.TransientEvents).Select(static item => item.Number).DefaultIfEmpty().Max();

    private static async Task PrintAsync(Node node, NetworkOverview overview, long after, long upTo)
    {
        foreach (var item in overview.Events.Concat(overview.TransientEvents).Where(item => item.Number > after && item.Number <= upTo).OrderBy(static item => (item.At, item.Number)))
            await node.Parsed.InvocationConfiguration.Output.WriteLineAsync(node.Json ? JsonOf(item) : HealthText.Of(item, overview.At));
    }

    /// <summary>
    /// Formats an event as JSON. The fields <c>kind</c> and <c>type</c> are older forms of <c>event</c>, and <c>level</c> is the older form
    /// of <c>health</c>. The older fields keep their original values for backward compatibility.
    /// </summary>
    internal static string JsonOf(EventView item)
    {
        var kind = JsonNamingPolicy.CamelCase.ConvertName(item.Data.Kind.ToString());
        return JsonLine.Of(
            ("at", OverviewJson.TextOf(item.At)), ("kind", kind), ("level", OverviewJson.NameOf(item.Level)),
            ("text", item.Text), ("event.cause", item.Reason.Length > 0 ? item.Reason : null), ("node", item.Data.Peer),
            ("subject", item.Data.Subject), ("event.reportedBy", item.Reporters.Select(static reporter => reporter.ToString())),
            ("type", item.Data.Kind == NodeEventKind.TakenBack ? "rolledBack" : kind),
            ("health", OverviewJson.HealthOf(item.Level)), ("event", CurrentNameOf(kind)));
    }

    private static string CurrentNameOf(string kind) => kind switch
    {
        "forgotten" => "expired",
        "silent" => "unresponsive",
        "back" => "recovered",
        "takenBack" => "rolledBack",
        "groupEnded" => "groupFailed",
        "tooSlow" => "slowConsumer",
        "clocksDiffer" => "clockSkew",
        "otherNetwork" => "networkMismatch",
        "identityShared" => "identityConflict",
        "identityFree" => "identityConflictResolved",
        _ => kind,
    };
}
