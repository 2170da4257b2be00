using Microsoft.Extensions.Logging.Abstractions;
using Mosaik;

namespace Pipeline;

/// <summary>A participant of the pipeline. It knows the network's name, and no address.</summary>
internal abstract class Node(Network network) : IAsyncDisposable
{
    private static readonly string NetworkName = $"plant-{Guid.NewGuid():N}"; // keeps simultaneous runs apart

    public string Name => network.Local.Name;

    protected Network Network => network;

    /// <summary>Canceled when the node is killed.</summary>
    protected CancellationTokenSource Stopping { get; } = new();

    public static ValueTask<Network> StartAsync(string name) => Network.StartAsync(NetworkName, new NetworkOptions
    {
        Name = name,
        LoggerFactory = NullLoggerFactory.Instance, // remove this line to see the nodes' warnings about the crash
    });

    /// <summary>Stops the node like a crash: it hands over nothing, and notifies no peer.</summary>
    public void Kill()
    {
        network.Abort();
        Stopping.Cancel();
    }

    public async ValueTask DisposeAsync()
    {
        Kill();
        await network.DisposeAsync();
        Stopping.Dispose();
    }
}
