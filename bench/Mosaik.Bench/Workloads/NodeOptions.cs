using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads;

/// <summary>Configures a node with default settings and all other nodes as its seed peers.</summary>
internal static class NodeOptions
{
    /// <summary>Returns the options of one of several nodes. With a data directory, every node is a voting replica.</summary>
    public static NetworkOptions Create(NodeStart start, DiskFolder? folder) => new()
    {
        SecretKey = KeyOf(start.Address),
        BindAddresses = [IPEndPoint.Parse(start.Address)],
        Peers = [.. start.Key.Split(' ').Select(static address => $"{KeyOf(address).PeerId}@{address}")],
        DataDirectory = folder?.Path,
        Replicas = folder is null ? null : start.Key.Split(' ').Length,
    };

    private static SecretKey KeyOf(string address) => SecretKey.FromText($"bench {address}");
}
