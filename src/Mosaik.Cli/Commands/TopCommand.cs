using System.CommandLine;
using System.Text;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Showing;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik top</c>: shows a live view of a network in the terminal.</summary>
internal static class TopCommand
{
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Refresh = TimeSpan.FromMilliseconds(100);

    private static readonly Option<bool> Once = new("--once")
    {
        Description = "Prints the tables once and exits. This is the default when the output is not a terminal, except with --json.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "With --once: the longest time to wait for the nodes to answer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("top", "Shows a live view of a network: problems, nodes, stream rates, group leaders and lag, and collection sizes.")
        {
            NodeOptions.Network, Once, Wait,
        };
        WatchOptions.AddTo(command);
        command.SetAction((parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed).WithRoundTrips() with { Goal = IsOnce(parsed) ? "the report was printed" : null }, RunAsync, cancellation));
        return command;
    }

    private static bool IsOnce(ParseResult parsed) => parsed.GetValue(Once) || (!Terminal.CanDraw && !parsed.GetValue(NodeOptions.Json));

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.Watch(node);
        if (IsOnce(node.Parsed))
        {
            var picture = await WatchOptions.SettleAsync(node, watcher, node.Parsed.GetValue(Wait) ?? DefaultWait, cancellation).ConfigureAwait(false);
            var width = Console.IsOutputRedirected ? int.MaxValue : Size().Width;
            Console.WriteLine(node.Json ? PictureJson.Of(picture) : string.Join('\n', Screen.Lines(picture, width)));
            return ExitCode.Success;
        }

        if (!node.Json)
            return await ShowAsync(watcher, cancellation).ConfigureAwait(false);
        using var timer = new PeriodicTimer(WatchOptions.IntervalOf(node.Parsed));
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
            Console.WriteLine(PictureJson.Of(watcher.Picture));
        return ExitCode.Success;
    }

    /// <summary>Draws on the alternate screen buffer, so that the terminal's content is restored on exit.</summary>
    private static async Task<int> ShowAsync(Watcher watcher, CancellationToken cancellation)
    {
        const string begin = "\e[?1049h\e[?25l\e[?7l", end = "\e[?7h\e[?25h\e[?1049l";
        var isStyled = Environment.GetEnvironmentVariable("NO_COLOR") is null or "";
        Console.Write(begin);
        try
        {
            using var timer = new PeriodicTimer(Refresh);
            object? drawn = null;
            for (var view = new ScreenView(); view is not null && await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false); view = AfterKeys(view))
            {
                var (picture, (width, height)) = (watcher.Picture, Size());
                if ((picture.At, view, width, height).Equals(drawn))
                    continue;
                drawn = (picture.At, view, width, height);
                var lines = Screen.Lines(picture, width, Math.Max(1, height - 1), view);
                Console.Write(Frame(lines, isStyled ? picture.Verdict.Level : null) + (height > 1 ? $"\e[{height};1H{TextWidth.Cut(view.Keys, width)}" : ""));
            }

            return ExitCode.Success;
        }
        finally
        {
            Console.Write(end);
        }
    }

    /// <param name="lines">The lines to draw.</param>
    /// <param name="level">Selects the color of the headline. Null disables all styling.</param>
    private static string Frame(IReadOnlyList<string> lines, Level? level)
    {
        var frame = new StringBuilder("\e[H");
        for (var i = 0; i < lines.Count; i++)
        {
            var style = (level, i) switch
            {
                (null, _) => null,
                (Level.Impaired, 0) => "1;33",
                (Level.Broken, 0) => "1;31",
                _ => i == 0 || lines[i - 1].Length == 0 ? "1" : null,
            };
            frame.Append(style is null ? lines[i] : $"\e[{style}m{lines[i]}\e[0m").Append("\e[K");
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

    /// <summary>Applies the pending key presses. Returns null if the user has quit.</summary>
    private static ScreenView? AfterKeys(ScreenView? view)
    {
        while (view is not null && !Console.IsInputRedirected && Console.KeyAvailable)
            view = view.After(Console.ReadKey(intercept: true));
        return view;
    }
}
