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
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan Refresh = TimeSpan.FromSeconds(1);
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
        command.SetAction((parsed, cancellation) => Node.RunAsync(parsed, SettingsOf(parsed).WithRoundTrips(), RunAsync, cancellation));
        return command;
    }

    /// <summary>With <c>--watch</c> the command is a member, which other nodes list.</summary>
    private static NodeSettings SettingsOf(ParseResult parsed) =>
        parsed.GetValue(Watch) ? NodeSettings.Of(parsed) : NodeSettings.OfObserver(parsed) with { Goal = "the peers were listed" };

    private static async Task<int> RunAsync(Node node, CancellationToken cancellation)
    {
        var stays = node.Parsed.GetValue(Watch);
        await using var watcher = node.Network.Monitor.Watch(new WatchSettings { Interval = stays ? Refresh : Look, Probes = false });
        return await (!stays ? ListAsync(node, watcher, cancellation)
            : node.Json || !Terminal.CanDraw ? FollowAsync(node, watcher, cancellation)
            : ShowAsync(node, watcher, cancellation)).ConfigureAwait(false);
    }

    /// <summary>Waits for discovery to settle, and prints the peers once.</summary>
    private static async Task<int> ListAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        var picture = await WatchOptions.SettleAsync(node, watcher, node.Parsed.GetValue(Wait) ?? DefaultWait, cancellation).ConfigureAwait(false);
        var (table, peers) = (new PeerTable(node.Network.Local, picture), node.Network.Discovery.Catalog.Peers);
        foreach (var line in node.Json ? peers.Select(peer => table.JsonOf(peer)) : [table.Of(peers)])
            Console.WriteLine(line);
        return ExitCode.Success;
    }

    /// <summary>Prints one line per change. Network paths are not in the catalog, so they are polled.</summary>
    private static async Task<int> FollowAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        var changes = new PeerChanges();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var updates = node.Network.Discovery.WatchCatalogAsync(end.Token).GetAsyncEnumerator(end.Token);
        var next = updates.MoveNextAsync().AsTask();
        var (lookedAt, catalog) = (TimeProvider.System.GetTimestamp(), default(Catalog));
        try
        {
            while (true)
            {
                await ((Task)next).WaitAsync(Refresh, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (TimeProvider.System.GetElapsedTime(lookedAt) >= Refresh / 2 && catalog is not null)
                {
                    lookedAt = TimeProvider.System.GetTimestamp();
                    Tell(catalog.Peers);
                }

                if (!next.IsCompleted)
                    continue;
                if (!await next.ConfigureAwait(false))
                    return ExitCode.Success;
                var update = updates.Current;
                catalog = update.Catalog;
                foreach (var id in update.Removed.Where(changes.Forget))
                    Console.WriteLine(node.Json ? PeerTable.JsonOfRemoved(id) : $"- {id}");
                Tell(update.Added.Union(update.Updated).Select(update.Catalog.Get).OfType<PeerInfo>());
                next = updates.MoveNextAsync().AsTask();
            }
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false); // an enumerator cannot be disposed during MoveNextAsync
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void Tell(IEnumerable<PeerInfo> peers)
        {
            var table = new PeerTable(node.Network.Local, watcher.Picture);
            foreach (var (peer, isNew, hasOtherEntry, newWay) in changes.Of(peers, table.WayTo))
            {
                if (node.Json)
                    Console.WriteLine(table.JsonOf(peer, isNew ? "added" : "updated"));
                if (!node.Json && hasOtherEntry)
                    Console.WriteLine($"{(isNew ? '+' : '*')} {PeerText.Of(peer.Address)}");
                if (!node.Json && newWay is not null)
                    Console.WriteLine($"~ {peer.Id:S} {newWay}");
            }
        }
    }

    /// <summary>Redraws a table every second. Peers that do not fit on the terminal are counted but not shown.</summary>
    private static async Task<int> ShowAsync(Node node, Watcher watcher, CancellationToken cancellation)
    {
        const string homeAndClear = "\e[H\e[J", cutLines = "\e[?7l", wrapLines = "\e[?7h"; // wrapped lines would break the table
        const int around = 4; // the title, a blank line, the column headers and the cursor line
        const int mostNews = 8; // path changes, shown below the table if there is space
        using var timer = new PeriodicTimer(Refresh);
        do
        {
            var peers = node.Network.Discovery.Catalog.Peers.ToList();
            var room = Console.WindowHeight is var height and > 0 ? Math.Max(0, height - around) : int.MaxValue;
            var picture = watcher.Picture;
            var moves = picture.Events.Where(static item => item.What.Kind is >= HappeningKind.Silent and <= HappeningKind.Direct)
                .Take(Math.Clamp(room - peers.Count - 1, 0, mostNews)).Select(item => $"\n{VerdictText.Of(item, picture.At)}").ToList();
            var news = moves.Count == 0 ? "" : $"\n{string.Concat(moves)}";
            var more = peers.Count > room ? string.Create(CultureInfo.InvariantCulture, $" ({room} shown)") : "";
            Console.WriteLine(
                $"{homeAndClear}{cutLines}{peers.Count} peers in network {node.Network.NetworkId:S}{more}, "
                + $"this node is {node.Network.Local.Id:S}\n\n"
                + new PeerTable(node.Network.Local, picture).Of(peers.Take(room)) + news + wrapLines);
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
        return ExitCode.Success;
    }
}
