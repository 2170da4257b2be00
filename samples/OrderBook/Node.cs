using System.Net;
using Mosaik;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace OrderBook;

/// <summary>One participant on a node of its own; the same code whether the others are in this process or elsewhere.</summary>
internal static class Node
{
    /// <summary>What a participant says when its work is done.</summary>
    public const string Done = "done";

    /// <summary>Takes part until everybody's work is done.</summary>
    /// <param name="name">Who it is.</param>
    /// <param name="exchange">Where the others are.</param>
    /// <param name="say">Gets the node's address first, and then what happens.</param>
    /// <param name="allAreDone">Cancelled when nobody needs it any more: a majority has to stay while others ask the group.</param>
    /// <param name="cancellation">Ends it early.</param>
    public static async Task RunAsync(
        string name, Exchange exchange, Action<string> say, CancellationToken allAreDone, CancellationToken cancellation)
    {
        var isMatcher = name == Scenario.Gateway || Scenario.Replicas.Contains(name);
        var options = new NetworkOptions
        {
            DataDirectory = isMatcher && exchange.Data is { } data ? Path.Combine(data, name.Replace(' ', '-')) : null,
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],

            // One node to begin with; the others are found, and producers, consumers and members find each other.
            Discovery = new DiscoveryOptions
            {
                BootstrapPeers = exchange.Contact is { } contact ? [EndpointAddress.Parse(contact)] : [],
            },
        };
        await using var network = await Network.StartAsync(exchange.Network, options, cancellation);
        say(network.Local.Address.ToString());
        await (name switch
        {
            Scenario.Gateway => Gateway.RunAsync(network, Join(), say, cancellation),
            Scenario.Observer => Observer.RunAsync(network, say, cancellation),
            _ when Scenario.Replicas.Contains(name) => Replica.RunAsync(Join(), say, cancellation),
            _ when Scenario.Traders.Contains(name) => Trader.RunAsync(network, name, say, cancellation),
            _ => throw new ArgumentException($"nobody is called {name}", nameof(name)),
        });
        say(Done);
        await Task.Delay(Timeout.Infinite, allAreDone).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        Group<BookCommand, BookQuery, BookAnswer> Join() => network.Groups.Join(
            GroupKey.FromSecret(exchange.GroupSecret), new Book(Scenario.Pair), Scenario.OptionsOf(name));
    }
}
