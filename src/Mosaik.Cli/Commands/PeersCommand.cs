using System.CommandLine;
using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik peers</c>: joins a network and shows who is there.</summary>
internal static class PeersCommand
{
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Refresh = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(5);

    private static readonly Option<bool> Watch = new("--watch", "-W")
    {
        Description = "Stays, and shows every change; on a terminal as a live table. Default: one table, then the node leaves.",
    };

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "Without --watch: how long to look for peers; ends earlier when no new one was found for 1 s. Default: 5s.");

    public static Command Create()
    {
        var command = new Command("peers", "Joins a network as a node and lists the other nodes.")
        {
            NodeOptions.Network, Watch, Wait,
        };
        NodeOptions.AddTo(command);
        command.SetAction((parsed, cancellation) => Node.RunAsync(
            parsed, NodeSettings.OfObserver(parsed) with { Goal = parsed.GetValue(Watch) ? null : "the peers were listed" }, RunAsync, cancellation));
        return command;
    }

    private static Task<int> RunAsync(Node node, CancellationToken cancellation) =>
        !node.Parsed.GetValue(Watch) ? ListAsync(node, cancellation)
        : node.Json || !Terminal.CanDraw ? FollowAsync(node, cancellation)
        : ShowAsync(node, cancellation);

    /// <summary>Looks for a while, prints what there is.</summary>
    private static async Task<int> ListAsync(Node node, CancellationToken cancellation)
    {
        var discovery = node.Network.Discovery;
        var wait = node.Parsed.GetValue(Wait) ?? DefaultWait;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(wait);
        var started = TimeProvider.System.GetTimestamp();
        try
        {
            await foreach (var update in discovery.WatchCatalogAsync(limit.Token).ConfigureAwait(false))
            {
                // The first peer may take all the time there is; after each one there is a new second of patience.
                var left = wait - TimeProvider.System.GetElapsedTime(started);
                if (update.Added.Count > 0 && left > Quiet)
                    limit.CancelAfter(Quiet);
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // Time is up, or nothing new came.
        }

        var peers = discovery.Catalog.Peers.ToList();
        if (peers.Count == 0)
            throw await PeerInquiry.NobodyFoundAsync(node, wait, cancellation).ConfigureAwait(false);

        Print(node, peers);
        return ExitCode.Success;
    }

    private static void Print(Node node, List<PeerInfo> peers)
    {
        if (!node.Json)
        {
            Console.WriteLine(PeerTable.Of(peers, node.Network.Local, DateTimeOffset.UtcNow));
            return;
        }

        foreach (var peer in peers)
            Console.WriteLine(PeerTable.JsonOf(peer, node.Network.Local, DateTimeOffset.UtcNow));
    }

    /// <summary>One line per change. Paths are no part of the catalog, and are looked at from time to time.</summary>
    private static async Task<int> FollowAsync(Node node, CancellationToken cancellation)
    {
        var local = node.Network.Local;
        var changes = new PeerChanges(id => node.Json && local.PathTo(id) is TransportAddress.Relay); // only JSON has the path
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
                    Tell(changes.Of(catalog.Peers));
                }

                if (!next.IsCompleted)
                    continue;
                if (!await next.ConfigureAwait(false))
                    return ExitCode.Success;
                var update = updates.Current;
                catalog = update.Catalog;
                foreach (var id in update.Removed.Where(changes.Forget))
                    Console.WriteLine(node.Json ? PeerTable.JsonOfRemoved(id) : $"- {id}");
                Tell(changes.Of(update.Added.Union(update.Updated).Select(update.Catalog.Get).OfType<PeerInfo>()));
                next = updates.MoveNextAsync().AsTask();
            }
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false); // an enumerator that is under way cannot be disposed
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void Tell(IEnumerable<(PeerInfo Peer, bool IsNew)> peers)
        {
            foreach (var (peer, isNew) in peers)
            {
                Console.WriteLine(node.Json
                    ? PeerTable.JsonOf(peer, local, DateTimeOffset.UtcNow, isNew ? "added" : "updated")
                    : $"{(isNew ? '+' : '*')} {PeerText.Of(peer.Address)}");
            }
        }
    }

    /// <summary>A table that is drawn again every second; what is more than the terminal has lines would scroll, and is counted.</summary>
    private static async Task<int> ShowAsync(Node node, CancellationToken cancellation)
    {
        const string homeAndClear = "\e[H\e[J", cutLines = "\e[?7l", wrapLines = "\e[?7h"; // a table that wraps is none
        const int around = 4; // the first line, an empty one, the heads of the columns, and the line of the cursor
        using var timer = new PeriodicTimer(Refresh);
        do
        {
            var peers = node.Network.Discovery.Catalog.Peers.ToList();
            var room = Console.WindowHeight is var height and > 0 ? Math.Max(0, height - around) : int.MaxValue;
            var more = peers.Count > room ? string.Create(CultureInfo.InvariantCulture, $" ({room} shown)") : "";
            Console.WriteLine(
                $"{homeAndClear}{cutLines}{peers.Count} peers of {node.Network.NetworkId:S}{more}, this is {node.Network.Local.Id:S}\n\n"
                + PeerTable.Of(peers.Take(room), node.Network.Local, DateTimeOffset.UtcNow) + wrapLines);
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
        return ExitCode.Success;
    }
}
