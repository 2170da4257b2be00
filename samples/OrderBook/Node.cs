using Microsoft.Extensions.Logging.Abstractions;
using Mosaik;
using Mosaik.Groups;
using Mosaik.Streams;

namespace OrderBook;

/// <summary>A participant of the exchange. It knows the network's name, and no address.</summary>
internal abstract class Node(Network network) : IAsyncDisposable
{
    private static readonly string NetworkName = $"exchange-{Guid.NewGuid():N}"; // keeps simultaneous runs apart

    public string Name => network.Local.Name;

    protected Network Network => network;

    /// <summary>Canceled when the node is killed.</summary>
    protected CancellationTokenSource Stopping { get; } = new();

    public static ValueTask<Network> StartAsync(string name, string role) => Network.StartAsync(NetworkName, new NetworkOptions
    {
        Reach = Reach.ThisMachine,
        Replicas = 3,
        Allow = Allowances.NoPersistence, // each run starts with an empty book; a real exchange sets DataDirectory
        Role = role == "matcher" ? GroupRole.Voter : GroupRole.Learner,
        Name = name,
        Discovery = new() { Tags = [role] },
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
        Kill(); // a graceful stop would wait for another node to take over
        await network.DisposeAsync();
        Stopping.Dispose();
    }

    /// <summary>Subscribes to every present and future producer of a message type that has the tag of a role.</summary>
    protected Consumer<T> ConsumeFrom<T>(string role) =>
        network.Streams.Consume(new ConsumerOptions<T> { SubscribeIf = peer => peer.Tags.Contains(role) });
}
