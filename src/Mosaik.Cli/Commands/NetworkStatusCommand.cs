using System.CommandLine;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Showing;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik status</c>: reports the health of a network as text or JSON, and as an exit code.</summary>
internal static class NetworkStatusCommand
{
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(10);

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "The longest time to wait for the nodes to answer. Default: 10s.");

    public static Command Create()
    {
        var command = new Command("status", "Checks the health of a network and suggests fixes. Exit code: 0 healthy, 3 degraded, 4 unhealthy.")
        {
            NodeOptions.Network, Wait,
        };
        WatchOptions.AddTo(command, keepsData: false);
        command.SetAction(static (parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed) with { ShowsAddress = false, Goal = "the nodes answered" }, RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.Watch(node);
        var picture = await WatchOptions.SettleAsync(node, watcher, node.Parsed.GetValue(Wait) ?? DefaultWait, cancellation);

        // An incomplete view must not be reported as a healthy network.
        if (picture is { IsSettled: false, Verdict.Level: Level.Well })
            throw new ToolException("not all nodes have answered yet, so the health of the network is unknown; allow more time with --wait");
        var cluster = node.Network.Groups.Context.Cluster.Id;
        foreach (var line in node.Json ? [PictureJson.Of(picture, isVerdictOnly: true, cluster)] : VerdictText.Lines(picture, int.MaxValue, isShort: false))
            await node.Parsed.InvocationConfiguration.Output.WriteLineAsync(line);
        if (cluster is not null && !node.Json)
            await node.Parsed.InvocationConfiguration.Output.WriteLineAsync($"The cluster id (Mosaik:ClusterId) is {cluster}");
        return picture.Verdict.Level switch { Level.Well => ExitCode.Success, Level.Impaired => ExitCode.Impaired, _ => ExitCode.Broken };
    }
}
