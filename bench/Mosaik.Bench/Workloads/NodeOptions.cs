using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads;

/// <summary>
/// Configures the nodes of the published benchmarks. They have only the settings that a cluster on several hosts needs: a network key, an
/// address and seed peers and, if they store data, a directory and the number of voters.
/// </summary>
internal static class NodeOptions
{
    /// <summary>The options of a node on a free port of loopback, without seed peers.</summary>
    /// <remarks><c>SafeDefaults</c> equals <c>new()</c>, but selects the same defaults in release 0.3, which bench/compare can load.</remarks>
    public static NetworkOptions Loopback => NetworkOptions.SafeDefaults with
    {
        Key = "5d41c7e09b3a86f2e4170cb98a6d53f1",
        BindAddresses = [new(IPAddress.Loopback, 0)],
    };

    /// <summary>Returns the options of one of several nodes. With a data directory, every node is a voting replica.</summary>
    public static NetworkOptions Create(NodeStart start, string? directory) =>
        Create(IPEndPoint.Parse(start.Address), [.. start.Key.Split(' ').Select(IPEndPoint.Parse)], directory);

    /// <inheritdoc cref="Create(NodeStart, string)"/>
    public static NetworkOptions Create(IPEndPoint local, IPEndPoint[] all, string? directory) => Loopback with
    {
        SecretKey = KeyOf(local),
        BindAddresses = [local],
        Peers = [.. all.Select(static address => $"{KeyOf(address).PeerId}@{address}")],
        DataDirectory = directory,
        Replicas = directory is null ? null : all.Length,
    };

    /// <summary>Derives a node's identity from its address, so that the other nodes know it.</summary>
    public static SecretKey KeyOf(IPEndPoint address) => SecretKey.FromText($"bench {address}");
}
