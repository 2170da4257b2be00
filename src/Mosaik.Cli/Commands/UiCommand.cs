using System.CommandLine;
using Mosaik.Cli.Watching;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik ui</c>: serves the web dashboard on localhost.</summary>
internal static class UiCommand
{
    private static readonly Option<int?> Port = StreamOptions.CreateIntegerOption<int>(
        "--port", "The local port of the dashboard. Default: a free port.", 0, ushort.MaxValue);

    public static Command Create()
    {
        Port.HelpName = "PORT";
        var command = new Command("ui", "Serves a web dashboard for a network on localhost, at a secret URL that it prints.")
        {
            NodeOptions.Network, Port,
        };
        WatchOptions.AddTo(command);
        command.Options.Remove(NodeOptions.Json);
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(parseResult, NodeSettings.CreateForObserver(parseResult).WithRttProbes(), RunAsync, cancellation));
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.StartWatcher(context);
        await using var server = new DashboardServer(watcher, PeerText.Format(context.Network.Local.Address), context.ParseResult.GetValue(Port) ?? 0);
        Console.WriteLine(server.Url);
        await Task.Delay(Timeout.Infinite, cancellation).ConfigureAwait(false);
        return ExitCode.Success;
    }
}
