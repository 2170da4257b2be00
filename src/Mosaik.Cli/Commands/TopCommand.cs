using System.CommandLine;
using System.Text;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik top</c>: shows a live view of a network in the terminal.</summary>
internal static class TopCommand
{
    // ANSI escape sequences. EnterScreen selects the alternate buffer, hides the cursor and disables line wrapping; LeaveScreen undoes that.
    private const string EnterScreen = "\e[?1049h\e[?25l\e[?7l", LeaveScreen = "\e[?7h\e[?25h\e[?1049l";
    private const string CursorHome = "\e[H", ClearRestOfLine = "\e[K", ClearRestOfScreen = "\e[J";

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMilliseconds(100);

    private static readonly Option<bool> Once = new("--once")
    {
        Description = "Prints the tables once and exits. This is the default when the output is not a terminal, except with --json.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait", "With --once: the longest time to wait for the nodes to answer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("top", "Shows a live view of a network: problems, nodes, stream rates, group leaders and lag, and collection sizes.")
        {
            NodeOptions.Network, Once, Wait,
        };
        WatchOptions.AddTo(command);
        command.SetAction((parseResult, cancellation) =>
        {
            var settings = NodeSettings.CreateForObserver(parseResult).WithRttProbes();
            // With a single report, Ctrl+C is an error ("interrupted before ..."). For the live view, Ctrl+C is a normal exit.
            var interruptedBefore = ShouldPrintOnce(parseResult) ? "the report was printed" : null;
            return CommandContext.RunAsync(parseResult, settings with { InterruptedBeforeText = interruptedBefore }, RunAsync, cancellation);
        });
        return command;
    }

    private static bool ShouldPrintOnce(ParseResult parseResult) =>
        parseResult.GetValue(Once) || (!Terminal.SupportsCursorControl && !parseResult.GetValue(NodeOptions.Json));

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.StartWatcher(context);
        if (ShouldPrintOnce(context.ParseResult))
        {
            var maxWait = context.ParseResult.GetValue(Wait) ?? DefaultWait;
            var overview = await WatchOptions.WaitForOverviewAsync(context, watcher, maxWait, cancellation).ConfigureAwait(false);
            var width = Console.IsOutputRedirected ? int.MaxValue : GetTerminalSize().Width;
            Console.WriteLine(context.IsJsonOutput
                ? OverviewJson.Format(overview)
                : string.Join('\n', OverviewRenderer.RenderLines(ToolConfiguration.AddAdvice(context.ParseResult, overview), width)));
            return ExitCode.Success;
        }

        if (!context.IsJsonOutput)
            return await ShowAsync(context, watcher, cancellation).ConfigureAwait(false);
        using var timer = new PeriodicTimer(WatchOptions.GetInterval(context.ParseResult));
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
            Console.WriteLine(OverviewJson.Format(watcher.Overview));
        return ExitCode.Success;
    }

    /// <summary>Draws on the alternate screen buffer, so that the terminal's content is restored on exit.</summary>
    private static async Task<int> ShowAsync(CommandContext context, Watcher watcher, CancellationToken cancellation)
    {
        var isStyled = Environment.GetEnvironmentVariable("NO_COLOR") is null or "";
        Console.Write(EnterScreen);
        try
        {
            using var timer = new PeriodicTimer(RefreshInterval);
            object? lastRenderedState = null;
            for (var screen = new ScreenState(); screen is not null; screen = HandleKeys(screen))
            {
                if (!await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
                    break;
                var overview = watcher.Overview;
                var (width, height) = GetTerminalSize();
                if ((overview.At, screen, width, height).Equals(lastRenderedState))
                    continue;
                lastRenderedState = (overview.At, screen, width, height);
                var lines = OverviewRenderer.RenderLines(ToolConfiguration.AddAdvice(context.ParseResult, overview), width, Math.Max(1, height - 1), screen);
                var frame = RenderFrame(lines, isStyled ? overview.Health.Level : null);
                var footerOnLastRow = height > 1 ? $"\e[{height};1H{TextWidth.Truncate(screen.Footer, width)}" : "";
                Console.Write(frame + footerOnLastRow);
            }

            return ExitCode.Success;
        }
        finally
        {
            Console.Write(LeaveScreen);
        }
    }

    /// <summary>Overwrites the screen from the top. The health level selects the color of the headline, and null disables all styling.</summary>
    private static string RenderFrame(IReadOnlyList<string> lines, Level? level)
    {
        var frame = new StringBuilder(CursorHome);
        for (var i = 0; i < lines.Count; i++)
        {
            var style = (level, i) switch
            {
                (null, _) => null,
                (Level.Degraded, 0) => "1;33", // bold yellow
                (Level.Unhealthy, 0) => "1;31", // bold red
                _ => i == 0 || lines[i - 1].Length == 0 ? "1" : null, // bold for the first line of each section
            };
            frame.Append(style is null ? lines[i] : $"\e[{style}m{lines[i]}\e[0m").Append(ClearRestOfLine);
            if (i + 1 < lines.Count)
                frame.Append("\r\n");
        }

        return frame.Append(ClearRestOfScreen).ToString();
    }

    private static (int Width, int Height) GetTerminalSize()
    {
        const int defaultWidth = 80, defaultHeight = 24;
        var (width, height) = (Console.WindowWidth, Console.WindowHeight);
        return width > 0 && height > 0 ? (width, height) : (defaultWidth, defaultHeight);
    }

    /// <summary>Applies the pending key presses. Returns null if the user has quit.</summary>
    private static ScreenState? HandleKeys(ScreenState? screen)
    {
        while (screen is not null && !Console.IsInputRedirected && Console.KeyAvailable)
            screen = screen.HandleKey(Console.ReadKey(intercept: true));
        return screen;
    }
}
