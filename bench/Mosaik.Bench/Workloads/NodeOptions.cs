using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads;

/// <summary>Configures a node with default settings and all other nodes as its seed peers.</summary>
internal static class NodeOptions
{
    /// <summary>Returns the options of one of several nodes. With a data directory, every node is a voting replica.</summary>
    public static NetworkOptions Create(NodeStart start, DiskFolder? folder) => CreateWithDirectory(start, folder?.Path);

    /// <inheritdoc cref="Create"/>
    public static NetworkOptions CreateWithDirectory(NodeStart start, string? directory) => new()
    {
        SecretKey = KeyOf(start.Address),
        BindAddresses = [IPEndPoint.Parse(start.Address)],
        Peers = [.. start.Key.Split(' ').Select(static address => $"{KeyOf(address).PeerId}@{address}")],
        DataDirectory = directory,
        Replicas = directory is null ? null : start.Key.Split(' ').Length,
    };

    private static SecretKey KeyOf(string address) => SecretKey.FromText($"bench {address}");
}
