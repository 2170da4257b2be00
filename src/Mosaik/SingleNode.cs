using System.Net;
using Mosaik.Primitives;

namespace Mosaik;

/// <summary>
/// Keeps a node without network settings on its machine (docs/guides/hosting.md#safe-defaults). A single node is one voter that must not
/// meet any other node. It listens only on loopback, and has a new network key for each run.
/// </summary>
internal static class SingleNode
{
    /// <summary>Whether the options say nothing about how the node connects to other nodes.</summary>
    public static bool IsUnconnected(NetworkOptions options) =>
        options is { CanFindPeers: false, BindAddresses: [], Relay.Urls: [], TransportFactory: null, RustCompatible: false };

    /// <summary>
    /// Completes the options of a node without network settings, and returns all others unchanged. A node with a key or with
    /// <see cref="Allowances.OpenNetwork"/> may be a seed node, so it listens on all interfaces.
    /// </summary>
    public static NetworkOptions KeepOnMachine(NetworkOptions options)
    {
        if (!IsUnconnected(options) || options is not { Key: null, SocketFactory: null } || options.Allow.HasFlag(Allowances.OpenNetwork))
            return options;
        if (options is not { Replicas: null, Origin.Deployment: null })
            return options.Replicas == 1 ? Isolate(options) : options;

        // A node with its own directory, or with none at all, cannot share the machine directory with other processes.
        var onMachine = options with { Reach = Reach.ThisMachine };
        return onMachine.UsesMachineDirectory ? onMachine : Isolate(options with { Replicas = 1 });
    }

    public static NetworkOptions Isolate(NetworkOptions options) => options with
    {
        BindAddresses = [new(IPAddress.Loopback, 0)],
        Key = options.Key ?? SecretKey.Random(options.Random).ToSecretText(), // every user of a machine can send to a loopback port
        IsKeyGenerated = options.Key is null,
        AddressDirectory = options.DataDirectory,
        Policy = options.Policy with { IsSoleNode = true },
    };
}
