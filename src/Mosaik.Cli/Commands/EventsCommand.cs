using System.CommandLine;
using System.Text.Json;
using Mosaik.Cli.Watching;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Showing;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik events</c>: prints the events of a network and their causes.</summary>
internal static class EventsCommand
{
    /// <summary>The number of view updates by which printing is delayed, because the name of a new node arrives after its join event.</summary>
    private const int Ripening = 3;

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
        WatchOptions.AddTo(command, keepsData: false);
        command.SetAction(static (parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed) with { ShowsAddress = false, Goal = parsed.GetValue(Follow) ? null : "the events were listed" }, RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.Watch(node);
        var (wait, follows) = (node.Parsed.GetValue(Wait) ?? DefaultWait, node.Parsed.GetValue(Follow));
        var picture = follows ? await watcher.SettleAsync(wait, cancellation) : await WatchOptions.SettleAsync(node, watcher, wait, cancellation);
        var printed = LastOf(picture);
        await PrintAsync(node, picture with { Visits = [] }, 0, printed);
        var learnt = new Queue<long>();
        while (follows)
        {
            picture = await watcher.NextAsync(cancellation);
            learnt.Enqueue(LastOf(picture));
            if (learnt.Count < Ripening)
                continue;
            var ripe = Math.Max(printed, learnt.Dequeue());
            await PrintAsync(node, picture, printed, ripe);
            printed = ripe;
        }

        return ExitCode.Success;
    }

    private static long LastOf(Picture picture) => picture.Events.Concat(picture.Visits).Select(static item => item.Number).DefaultIfEmpty().Max();

    private static async Task PrintAsync(Node node, Picture picture, long after, long upTo)
    {
        foreach (var item in picture.Events.Concat(picture.Visits).Where(item => item.Number > after && item.Number <= upTo).OrderBy(static item => (item.At, item.Number)))
            await node.Parsed.InvocationConfiguration.Output.WriteLineAsync(node.Json ? JsonOf(item) : VerdictText.Of(item, picture.At));
    }

    /// <summary>
    /// Formats an event. <c>kind</c> and <c>level</c> are the former names of <c>type</c> and <c>health</c>, kept for compatibility.
    /// </summary>
    internal static string JsonOf(EventView item)
    {
        var kind = JsonNamingPolicy.CamelCase.ConvertName(item.What.Kind.ToString());
        return JsonLine.Of(
            ("at", PictureJson.TextOf(item.At)), ("kind", kind), ("level", PictureJson.NameOf(item.Level)),
            ("text", item.Text), ("why", item.Why.Length > 0 ? item.Why : null), ("node", item.What.Peer),
            ("subject", item.What.Subject), ("toldBy", item.Witnesses.Select(static witness => witness.ToString())),
            ("type", item.What.Kind == HappeningKind.TakenBack ? "rolledBack" : kind),
            ("health", PictureJson.HealthOf(item.Level)));
    }
}
