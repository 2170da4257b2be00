using System.CommandLine;
using System.Globalization;
using Mosaik.Cli.Watching;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Monitoring.Driver;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik peers</c>: lists the nodes of a network from the catalog, the local node's view of the membership.</summary>
internal static class PeersCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);

    private static readonly Option<bool> Watch = new("--watch", "-W")
    {
        Description = "Joins the network as a node and shows every change, on a terminal as a live table. Default: prints one table without joining.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait",
        "Without --watch: the longest time to search for peers. The search stops earlier after 1s without a new "
        + "peer. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("peers", "Lists the nodes of a network.")
        {
            NodeOptions.Network, Watch, Wait,
        };
        NodeOptions.AddTo(command);
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(parseResult, CreateSettings(parseResult).WithRttProbes(), RunAsync, cancellation));
        return command;
    }

    /// <summary>With <c>--watch</c>, the command joins as a regular node that other nodes can see. Otherwise it is a read-only observer.</summary>
    private static NodeSettings CreateSettings(ParseResult parseResult) => parseResult.GetValue(Watch)
        ? NodeSettings.FromCommandLine(parseResult)
        : NodeSettings.CreateForObserver(parseResult) with { InterruptedBeforeText = "the peers were listed" };

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        var isWatching = context.ParseResult.GetValue(Watch);

        // This node measures its own round-trip times (WithRttProbes). The other nodes need not probe each other.
        var watchSettings = new WatchSettings { Interval = isWatching ? RefreshInterval : PollInterval, ProbesPeers = false };
        await using var watcher = context.Network.Monitor.CreateWatcher(watchSettings);
        if (!isWatching)
            return await ListAsync(context, watcher, cancellation).ConfigureAwait(false);
        if (context.IsJsonOutput || !Terminal.SupportsCursorControl)
            return await PrintChangesAsync(context, watcher, cancellation).ConfigureAwait(false);
        return await ShowLiveTableAsync(context, watcher, cancellation).ConfigureAwait(false);
    }

    /// <summary>Waits for discovery to settle, and prints the peers once.</summary>
    private static async Task<int> ListAsync(CommandContext context, Watcher watcher, CancellationToken cancellation)
    {
        var overview = await WatchOptions.WaitForOverviewAsync(context, watcher, context.ParseResult.GetValue(Wait) ?? DefaultWait, cancellation).ConfigureAwait(false);
        var (table, peers) = (new PeerTable(context.Network.Local, overview), context.Network.Discovery.Catalog.Peers);
        foreach (var line in context.IsJsonOutput ? peers.Select(peer => table.FormatJson(peer)) : [table.FormatTable(peers)])
            Console.WriteLine(line);
        return ExitCode.Success;
    }

    /// <summary>
    /// Prints one line per change: + (added), - (removed), * (entry changed) or ~ (path changed). Catalog updates do not include network paths
    /// (direct or relayed), so the paths are polled.
    /// </summary>
    private static async Task<int> PrintChangesAsync(CommandContext context, Watcher watcher, CancellationToken cancellation)
    {
        var changes = new PeerChangeTracker();
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var updates = context.Network.Discovery.WatchCatalogAsync(stopSource.Token).GetAsyncEnumerator(stopSource.Token);
        var nextUpdate = updates.MoveNextAsync().AsTask();
        var polledAt = TimeProvider.System.GetTimestamp();
        Catalog? catalog = null;
        try
        {
            while (true)
            {
                // Wait for an update or the next poll. Even if updates are frequent, poll at most twice per interval.
                await ((Task)nextUpdate).WaitAsync(RefreshInterval, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (TimeProvider.System.GetElapsedTime(polledAt) >= RefreshInterval / 2 && catalog is not null)
                {
                    polledAt = TimeProvider.System.GetTimestamp();
                    PrintChanges(catalog.Peers);
                }

                if (!nextUpdate.IsCompleted)
                    continue;
                if (!await nextUpdate.ConfigureAwait(false))
                    return ExitCode.Success;
                var update = updates.Current;
                catalog = update.Catalog;
                foreach (var id in update.Removed.Where(changes.Remove))
                    Console.WriteLine(context.IsJsonOutput ? PeerTable.FormatRemovalJson(id) : $"- {id}");
                PrintChanges(update.Added.Union(update.Updated).Select(update.Catalog.Get).OfType<PeerInfo>());
                nextUpdate = updates.MoveNextAsync().AsTask();
            }
        }
        finally
        {
            await stopSource.CancelAsync().ConfigureAwait(false); // an enumerator cannot be disposed during MoveNextAsync
            await ((Task)nextUpdate).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void PrintChanges(IEnumerable<PeerInfo> peers)
        {
            var table = new PeerTable(context.Network.Local, watcher.Overview);
            foreach (var (peer, isNew, hasEntryChanged, newPath) in changes.Update(peers, table.DescribePath))
            {
                if (context.IsJsonOutput)
                    Console.WriteLine(table.FormatJson(peer, isNew ? "added" : "updated"));
                if (!context.IsJsonOutput && hasEntryChanged)
                    Console.WriteLine($"{(isNew ? '+' : '*')} {PeerText.Format(peer.Address)}");
                if (!context.IsJsonOutput && newPath is not null)
                    Console.WriteLine($"~ {peer.Id:S} {newPath}");
            }
        }
    }

    /// <summary>Redraws a table every second. Peers that do not fit on the terminal are counted but not shown.</summary>
    private static async Task<int> ShowLiveTableAsync(CommandContext context, Watcher watcher, CancellationToken cancellation)
    {
        const string homeAndClear = "\e[H\e[J", disableWrap = "\e[?7l", enableWrap = "\e[?7h"; // wrapped lines would break the table
        const int reservedLines = 4; // the title, a blank line, the column headers and the cursor line
        const int maxEvents = 8; // path changes (event kinds Silent to Direct), shown below the table if there is space
        using var timer = new PeriodicTimer(RefreshInterval);
        do
        {
            var peers = context.Network.Discovery.Catalog.Peers.ToList();
            var maxRows = Console.WindowHeight is var height and > 0 ? Math.Max(0, height - reservedLines) : int.MaxValue;
            var overview = watcher.Overview;
            var pathEvents = overview.Events.Where(static item => item.Data.Kind is >= NodeEventKind.Silent and <= NodeEventKind.Direct)
                .Take(Math.Clamp(maxRows - peers.Count - 1, 0, maxEvents)).Select(item => $"\n{HealthText.FormatEvent(item, overview.At)}").ToList();
            var footer = pathEvents.Count == 0 ? "" : $"\n{string.Concat(pathEvents)}";
            var truncationNote = peers.Count > maxRows ? string.Create(CultureInfo.InvariantCulture, $" ({maxRows} shown)") : "";
            Console.WriteLine(
                $"{homeAndClear}{disableWrap}{peers.Count} peers in network {context.Network.NetworkId:S}{truncationNote}, "
                + $"this node is {context.Network.Local.Id:S}\n\n"
                + new PeerTable(context.Network.Local, overview).FormatTable(peers.Take(maxRows)) + footer + enableWrap);
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
        return ExitCode.Success;
    }
}
