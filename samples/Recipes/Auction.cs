using System.Security.Cryptography;
using Mosaik;
using Mosaik.Collections;
using Mosaik.Testing;
using Mosaik.Tickets;

namespace Recipes;

/// <summary>An auction that uses all six collections. Writes to two collections are not atomic, so each fact is in one collection.</summary>
internal sealed class Auction(Network node, CollectionOptions options)
{
    public Register<string> Lot { get; } = node.Collections.Register<string>("lot", options);

    public Map<string, string> Addresses { get; } = node.Collections.Map<string, string>("addresses", options);

    public Set<string> Watchers { get; } = node.Collections.Set<string>("watchers", options);

    public Vec<string> Questions { get; } = node.Collections.Vec<string>("questions", options);

    /// <summary>The priority is the price, the key is the bid's id, and the value is the bidder.</summary>
    public PriorityQueue<int, string, string> Bids { get; } = node.Collections.PriorityQueue<int, string, string>("bids", options: options);

    public Once<string> Winner { get; } = node.Collections.Once<string>("winner", options);

    /// <summary>Replicas that close the auction together may see different last bids, but they all return the same winner.</summary>
    public async Task<string> CloseAsync()
    {
        await Bids.CatchUpAsync();
        await Winner.WriteAsync(Bids.TryPeekMax(out var best) ? best.Value : "nobody");
        return await Winner.WaitForValueAsync();
    }

    /// <summary>
    /// Draws a watcher for a prize. Sets and maps use deterministic hashing, so equal content has one order on all replicas, whatever the
    /// order of the writes. A <c>HashSet</c> does not guarantee that.
    /// </summary>
    public async Task<string?> DrawWatcherAsync(int number)
    {
        await Watchers.CatchUpAsync();
        var watchers = Watchers.Snapshot();
        return watchers.Count == 0 ? null : watchers.ElementAt(number % watchers.Count);
    }
}

internal static class AuctionDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        // Only nodes with a ticket may open the collections. In production, the private key stays with the issuer.
        var key = JwtKey.Ed25519Private(RandomNumberGenerator.GetBytes(32));
        var issuer = new JwtIssuer(key) { Lifetime = TimeSpan.FromHours(8), TimeProvider = world.Time };
        var options = new CollectionOptions { Tickets = [new JwtValidator(JwtKey.Ed25519Public(key.PublicBytes.Span)) { TimeProvider = world.Time }] };
        var cluster = await new Cluster<Auction>(world, node =>
        {
            node.Discovery.AddTicket(issuer.Issue(node.Local.Id));
            return new Auction(node, options);
        }).StartAsync();

        await cluster[0].Lot.WriteAsync("clock");
        await cluster[0].Addresses.SetAsync("bob", "Oslo");
        await cluster[1].Watchers.AddManyAsync(["ann", "bob", "ann"]);
        await cluster[2].Questions.PushBackAsync("Does it chime?");
        foreach (var (price, id, bidder) in new[] { (100, "ann/1", "ann"), (130, "bob/1", "bob"), (120, "ann/2", "ann") })
        {
            await cluster[0].Bids.SetAsync(price, id, bidder);
            await cluster.CrashOldestAsync();
        }

        var newest = cluster[2];
        Check.That(await Task.WhenAll(cluster[0].CloseAsync(), newest.CloseAsync()) is ["bob", "bob"], "Two replicas name the same winner.");
        Check.That(
            newest.Lot.TryRead(out var lot) && (lot, newest.Addresses["bob"], newest.Watchers.Count, newest.Questions.Count) is ("clock", "Oslo", 2, 1),
            "The collections have outlived all three original replicas.");

        string[] guests = ["cy", "di", "ed", "flo", "gus", "hal"];
        await cluster[0].Watchers.AddManyAsync(guests);
        var drawn = await Task.WhenAll(Enumerable.Range(0, 8).Select(cluster[0].DrawWatcherAsync));
        await cluster[1].Watchers.ClearAsync();
        await cluster[1].Watchers.AddManyAsync([.. guests.Reverse(), "bob", "ann"]);
        var redrawn = await Task.WhenAll(Enumerable.Range(0, 8).Select(newest.DrawWatcherAsync));
        Check.That(drawn.SequenceEqual(redrawn), "Another replica draws the same watchers after they have joined again in reverse order.");

        var display = await cluster.StartNodeAsync();
        await using var winner = display.Collections.OnceReader<string>("winner", options);
        await world.DelayAsync(TimeSpan.FromSeconds(10));
        Check.That(!winner.When.Online().IsMet, "A reader without a ticket stays offline.");
        display.Discovery.AddTicket(issuer.Issue(display.Local.Id));
        Check.That(await winner.WaitForValueAsync() == "bob", "With a ticket, the reader sees the winner.");
    }
}
