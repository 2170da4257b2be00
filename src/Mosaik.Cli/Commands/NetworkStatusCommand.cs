using System.CommandLine;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Showing;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik status</c>: whether all is well, for people and for scripts.</summary>
internal static class NetworkStatusCommand
{
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(10);

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "How long to look; ends earlier when all that can be known is. Default: 10s.");

    public static Command Create()
    {
        var command = new Command("status", "Says whether all is well in a network, or what is wrong and what to do. Exit code 3: it works, but; 4: something does not.")
        {
            NodeOptions.Network, Wait,
        };
        WatchOptions.AddTo(command, keepsData: false);
        command.SetAction(static (parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.Of(parsed) with { ShowsAddress = false, Goal = "the nodes had answered" }, RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.Watch(node);
        var picture = await WatchOptions.SettleAsync(node, watcher, node.Parsed.GetValue(Wait) ?? DefaultWait, cancellation);

        // Not to know is not to be well.
        if (picture is { IsSettled: false, Verdict.Level: Level.Well })
            throw new ToolException("not all nodes have answered yet, and nothing was wrong so far: give it more time with --wait");
        foreach (var line in node.Json ? [PictureJson.Of(picture, isVerdictOnly: true)] : VerdictText.Lines(picture, int.MaxValue, isShort: false))
            await node.Parsed.InvocationConfiguration.Output.WriteLineAsync(line);
        return picture.Verdict.Level switch { Level.Well => ExitCode.Success, Level.Impaired => ExitCode.Impaired, _ => ExitCode.Broken };
    }
}
