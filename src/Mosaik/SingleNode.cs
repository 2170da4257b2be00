using System.Net;
using Mosaik.Primitives;

namespace Mosaik;

/// <summary>
/// Completes the options of a single node: one voter without network settings, which must not meet any other node
/// (docs/guides/hosting.md#a-single-node). The node listens only on loopback, and has a new network key for each run.
/// </summary>
internal static class SingleNode
{
    /// <summary>Whether the options ask for one voter, and say nothing about how it connects to other nodes.</summary>
    public static bool IsAlone(NetworkOptions options) =>
        options is { Replicas: 1, CanFindPeers: false, BindAddresses: [], Relay.Urls: [], TransportFactory: null };

    /// <summary>
    /// Whether the safe defaults run a single node outside Development. A node with a key or with <see cref="Allowances.OpenNetwork"/> may
    /// be a seed node, so it keeps listening on all interfaces.
    /// </summary>
    public static bool IsRequested(NetworkOptions options) =>
        IsAlone(options) && options is { Key: null, SocketFactory: null } && !options.Allow.HasFlag(Allowances.OpenNetwork);

    public static NetworkOptions Isolate(NetworkOptions options) => options with
    {
        BindAddresses = [new(IPAddress.Loopback, 0)],
        Key = options.Key ?? SecretKey.Random(options.Random).ToSecretText(), // every user of a machine can send to a loopback port
        IsKeyGenerated = options.Key is null,
        AddressDirectory = options.DataDirectory,
        Policy = options.Policy with { IsSoleNode = true },
    };
}
