using System.CommandLine;
using System.Text;
using Mosaik.Cli.Watching;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik top</c>: a running network in the terminal.</summary>
internal static class TopCommand
{
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Refresh = TimeSpan.FromMilliseconds(250);

    private static readonly Option<bool> Once = new("--once")
    {
        Description = "Prints one picture and ends; the default where the output is no terminal, unless there is --json.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "With --once: how long to look for nodes; ends earlier when all have answered. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("top", "Shows a running network: nodes, rates of streams, leaders and lag of groups, sizes of collections.")
        {
            NodeOptions.Network, Once, Wait,
        };
        WatchOptions.AddTo(command);
        command.SetAction((parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed) with { Goal = IsOnce(parsed) ? "the picture was printed" : null }, RunAsync, cancellation));
        return command;
    }

    private static bool IsOnce(ParseResult parsed) => parsed.GetValue(Once) || (!Terminal.CanDraw && !parsed.GetValue(NodeOptions.Json));

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var live = WatchOptions.Watch(node);
        if (IsOnce(node.Parsed))
        {
            var wait = node.Parsed.GetValue(Wait) ?? DefaultWait;
            if (!await live.SettleAsync(wait, cancellation).ConfigureAwait(false))
                throw await PeerInquiry.NobodyFoundAsync(node, wait, cancellation).ConfigureAwait(false);
            var width = Console.IsOutputRedirected ? int.MaxValue : Size().Width;
            Console.WriteLine(node.Json ? PictureJson.Of(live.Picture) : string.Join('\n', Screen.Lines(live.Picture, width)));
            return ExitCode.Success;
        }

        if (!node.Json)
            return await ShowAsync(live, cancellation).ConfigureAwait(false);
        using var timer = new PeriodicTimer(WatchOptions.IntervalOf(node.Parsed));
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
            Console.WriteLine(PictureJson.Of(live.Picture));
        return ExitCode.Success;
    }

    /// <summary>Draws over what was there, on a page of its own, so that the terminal is afterwards as it was.</summary>
    private static async Task<int> ShowAsync(LiveNetwork live, CancellationToken cancellation)
    {
        const string begin = "\e[?1049h\e[?25l\e[?7l", end = "\e[?7h\e[?25h\e[?1049l";
        var isBold = Environment.GetEnvironmentVariable("NO_COLOR") is null or "";
        Console.Write(begin);
        try
        {
            using var timer = new PeriodicTimer(Refresh);
            do
            {
                var (width, height) = Size();
                Console.Write(Frame(Screen.Lines(live.Picture, width, height), isBold));
            }
            while (!HasQuit() && await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
            return ExitCode.Success;
        }
        finally
        {
            Console.Write(end);
        }
    }

    private static string Frame(IReadOnlyList<string> lines, bool isBold)
    {
        var frame = new StringBuilder("\e[H");
        for (var i = 0; i < lines.Count; i++)
        {
            var isTitle = isBold && i > 0 && lines[i - 1].Length == 0;
            frame.Append(isTitle ? "\e[1m" : "").Append(lines[i]).Append(isTitle ? "\e[0m" : "").Append("\e[K");
            if (i + 1 < lines.Count)
                frame.Append("\r\n");
        }

        return frame.Append("\e[J").ToString();
    }

    private static (int Width, int Height) Size()
    {
        const int usualWidth = 80, usualHeight = 24;
        var (width, height) = (Console.WindowWidth, Console.WindowHeight);
        return width > 0 && height > 0 ? (width, height) : (usualWidth, usualHeight);
    }

    private static bool HasQuit()
    {
        while (!Console.IsInputRedirected && Console.KeyAvailable)
        {
            if (Console.ReadKey(intercept: true).Key is ConsoleKey.Q or ConsoleKey.Escape)
                return true;
        }

        return false;
    }
}
