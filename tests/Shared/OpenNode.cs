using Mosaik.Primitives;

namespace Mosaik;

/// <summary>
/// The settings of a node in a benchmark or a test's program, which runs on loopback or in a private network namespace. Such a node needs
/// no key and no disk, defaults to postcard and <c>Safety.Available</c>, may be a seed node, and may keep its data in a temporary directory.
/// </summary>
internal static class OpenNode
{
    public static NetworkOptions Configure(NetworkOptions options) =>
        options with { RustCompatible = true, Allow = options.Allow | Allowances.NoPeers | Allowances.TemporaryDirectory | Allowances.EarlyReads };

    public static ValueTask<Network> StartAsync(NetworkId network, NetworkOptions options) => Network.StartAsync(network, Configure(options));
}
