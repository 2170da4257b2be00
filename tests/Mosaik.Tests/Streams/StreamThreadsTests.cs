using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams;

/// <summary>Tests races between real threads, with complete nodes in real time.</summary>
public sealed class StreamThreadsTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = BusyMachine.Patience;
    private readonly LoopbackNodes _nodes = new();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task An_entry_that_comes_while_the_rules_look_at_the_one_before_is_judged_too()
    {
        // Suppress keep-alives, which would also trigger a reevaluation.
        var quiet = new DiscoveryOptions { AnnounceInterval = TimeSpan.FromMinutes(2) };
        var (home, slow, other) =
            (await _nodes.StartAsync(quiet), await _nodes.StartAsync(quiet), await _nodes.StartAsync(quiet));
        using var goOn = new ManualResetEventSlim();
        var (held, told) = (new TaskCompletionSource(), new TaskCompletionSource());
        home.Streams.Produce(new ProducerOptions<string>
        {
            AcceptIf = peer =>
            {
                if (peer.Id == slow.Local.Id && held.TrySetResult())
                    goOn.Wait(Patience);
                else if (peer.Tags.Contains("seen"))
                    told.TrySetResult();
                return !peer.Tags.Contains("unwanted");
            },
        });
        var consumer = other.Streams.Consume<string>();
        await LoopbackNodes.DiscoverAllAsync(home, other);
        await consumer.When.Subscribed().WaitAsync().AsTask().WaitAsync(Patience);

        var late = slow.Streams.Consume<string>();
        await LoopbackNodes.DiscoverAllAsync(home, slow);
        await held.Task.WaitAsync(Patience);
        var channel = Assert.Single(late.Producers);
        slow.Discovery.AddTags("unwanted");
        await home.Discovery.FeedAsync(slow.Discovery.Me);
        other.Discovery.AddTags("seen");
        await home.Discovery.FeedAsync(other.Discovery.Me);
        await told.Task.WaitAsync(Patience); // implies that the earlier update of the slow node was processed too
        goOn.Set();
        await channel.Disconnected.WaitAsync(Patience);
        Assert.Equal(CloseCode.NotAllowed, channel.CloseReason);
    }
}
