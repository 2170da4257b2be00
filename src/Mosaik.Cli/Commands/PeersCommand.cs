using System.CommandLine;
using System.Globalization;
using Mosaik.Cli.Watching;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Monitoring.Driver;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik peers</c>: lists the nodes of a network.</summary>
internal static class PeersCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);

    private static readonly Option<bool> Watch = new("--watch", "-W")
    {
        Description = "Joins the network as a node and shows every change, on a terminal as a live table. Default: prints one table without joining.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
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
        command.SetAction((parsed, cancellation) => Node.RunAsync(parsed, SettingsOf(parsed).WithRttProbes(), RunAsync, cancellation));
        return command;
    }

    /// <summary>With <c>--watch</c>, the command joins as a regular node that other nodes can see. Otherwise it joins as an observer.</summary>
    private static NodeSettings SettingsOf(ParseResult parsed) =>
        parsed.GetValue(Watch) ? NodeSettings.Of(parsed) : NodeSettings.ForObserver(parsed) with { Goal = "the peers were listed" };

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        var isWatching = node.Parsed.GetValue(Watch);
        await using var watcher = node.Network.Monitor.Watch(new WatchSettings { Interval = isWatching ? RefreshInterval : PollInterval, ProbesPeers = false });
        return await (!isWatching ? ListAsync(node, watcher, cancellation)
            : node.Json || !Terminal.CanDraw ? FollowAsync(node, watcher, cancellation)
            : ShowAsync(node, watcher, cancellation)).ConfigureAwait(false);
    }

    /// <summary>Waits for discovery to settle, and prints the peers once.</summary>
    private static async Task<int> ListAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        var overview = await WatchOptions.SettleAsync(node, watcher, node.Parsed.GetValue(Wait) ?? DefaultWait, cancellation).ConfigureAwait(false);
        var (table, peers) = (new PeerTable(node.Network.Local, overview), node.Network.Discovery.Catalog.Peers);
        foreach (var line in node.Json ? peers.Select(peer => table.JsonOf(peer)) : [table.Format(peers)])
            Console.WriteLine(line);
        return ExitCode.Success;
    }

    /// <summary>Prints one line per change. Catalog updates do not include network paths (direct or relayed), so the paths are polled.</summary>
    private static async Task<int> FollowAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        var changes = new PeerChanges();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var updates = node.Network.Discovery.WatchCatalogAsync(stop.Token).GetAsyncEnumerator(stop.Token);
        var next = updates.MoveNextAsync().AsTask();
        var (polledAt, catalog) = (TimeProvider.System.GetTimestamp(), default(Catalog));
        try
        {
            while (true)
            {
                await ((Task)next).WaitAsync(RefreshInterval, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (TimeProvider.System.GetElapsedTime(polledAt) >= RefreshInterval / 2 && catalog is not null)
                {
                    polledAt = TimeProvider.System.GetTimestamp();
                    PrintChanges(catalog.Peers);
                }

                if (!next.IsCompleted)
                    continue;
                if (!await next.ConfigureAwait(false))
                    return ExitCode.Success;
                var update = updates.Current;
                catalog = update.Catalog;
                foreach (var id in update.Removed.Where(changes.Remove))
                    Console.WriteLine(node.Json ? PeerTable.JsonOfRemoved(id) : $"- {id}");
                PrintChanges(update.Added.Union(update.Updated).Select(update.Catalog.Get).OfType<PeerInfo>());
                next = updates.MoveNextAsync().AsTask();
            }
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false); // an enumerator cannot be disposed during MoveNextAsync
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void PrintChanges(IEnumerable<PeerInfo> peers)
        {
            var table = new PeerTable(node.Network.Local, watcher.Overview);
            foreach (var (peer, isNew, hasEntryChanged, newPath) in changes.Update(peers, table.DescribePath))
            {
                if (node.Json)
                    Console.WriteLine(table.JsonOf(peer, isNew ? "added" : "updated"));
                if (!node.Json && hasEntryChanged)
                    Console.WriteLine($"{(isNew ? '+' : '*')} {PeerText.Of(peer.Address)}");
                if (!node.Json && newPath is not null)
                    Console.WriteLine($"~ {peer.Id:S} {newPath}");
            }
        }
    }

    /// <summary>Redraws a table every second. Peers that do not fit on the terminal are counted but not shown.</summary>
    private static async Task<int> ShowAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        const string homeAndClear = "\e[H\e[J", disableWrap = "\e[?7l", enableWrap = "\e[?7h"; // wrapped lines would break the table
        const int reservedLines = 4; // the title, a blank line, the column headers and the cursor line
        const int maxEvents = 8; // path changes, shown below the table if there is space
        using var timer = new PeriodicTimer(RefreshInterval);
        do
        {
            var peers = node.Network.Discovery.Catalog.Peers.ToList();
            var maxRows = Console.WindowHeight is var height and > 0 ? Math.Max(0, height - reservedLines) : int.MaxValue;
            var overview = watcher.Overview;
            var pathEvents = overview.Events.Where(static item => item.Data.Kind is >= NodeEventKind.Silent and <= NodeEventKind.Direct)
                .Take(Math.Clamp(maxRows - peers.Count - 1, 0, maxEvents)).Select(item => $"\n{HealthText.Of(item, overview.At)}").ToList();
            var footer = pathEvents.Count == 0 ? "" : $"\n{string.Concat(pathEvents)}";
            var more = peers.Count > maxRows ? string.Create(CultureInfo.InvariantCulture, $" ({maxRows} shown)") : "";
            Console.WriteLine(
                $"{homeAndClear}{disableWrap}{peers.Count} peers in network {node.Network.NetworkId:S}{more}, "
                + $"this node is {node.Network.Local.Id:S}\n\n"
                + new PeerTable(node.Network.Local, overview).Format(peers.Take(maxRows)) + footer + enableWrap);
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
        return ExitCode.Success;
    }
}
