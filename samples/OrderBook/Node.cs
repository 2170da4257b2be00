using System.Net;
using Mosaik;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace OrderBook;

/// <summary>Runs one participant on its own node. The code is the same whether or not the other nodes are in this process.</summary>
internal static class Node
{
    /// <summary>The line that a participant prints when its work is done.</summary>
    public const string Done = "done";

    /// <summary>Runs the participant until all participants are done.</summary>
    /// <param name="name">The participant's name.</param>
    /// <param name="exchange">The shared settings.</param>
    /// <param name="say">Receives the node's address, and then progress messages.</param>
    /// <param name="allAreDone">Canceled when all participants are done. Until then, the group needs its quorum.</param>
    /// <param name="cancellation">Stops the participant early.</param>
    public static async Task RunAsync(
        string name, Exchange exchange, Action<string> say, CancellationToken allAreDone, CancellationToken cancellation)
    {
        var isMatcher = name == Scenario.Gateway || Scenario.Replicas.Contains(name);
        var options = new NetworkOptions
        {
            DataDirectory = isMatcher && exchange.Data is { } data ? Path.Combine(data, name.Replace(' ', '-')) : null,
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],

            // One seed node is enough. Gossip discovers the other nodes, and their streams and groups.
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
            _ => throw new ArgumentException($"unknown participant: {name}", nameof(name)),
        });
        say(Done);
        await Task.Delay(Timeout.Infinite, allAreDone).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        Group<BookCommand, BookQuery, BookAnswer> Join() => network.Groups.Join(
            GroupKey.FromSecret(exchange.GroupSecret), new Book(Scenario.Pair), Scenario.OptionsOf(name));
    }
}
