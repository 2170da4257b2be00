using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams;

/// <summary>Tests races between real threads, with complete nodes in real time.</summary>
public sealed class StreamThreadsTests : IAsyncLifetime
{
    private static readonly TimeSpan WaitTimeout = BusyMachine.Timeout;
    private readonly LoopbackNodes _nodes = new();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task An_entry_update_during_a_rule_evaluation_is_evaluated_too()
    {
        // Suppress keep-alives, which would also trigger a reevaluation.
        var quiet = new DiscoveryOptions { AnnounceInterval = TimeSpan.FromMinutes(2) };
        var (home, slow, other) =
            (await _nodes.StartAsync(quiet), await _nodes.StartAsync(quiet), await _nodes.StartAsync(quiet));
        using var resume = new ManualResetEventSlim();
        var (held, reevaluated) = (new TaskCompletionSource(), new TaskCompletionSource());
        home.Streams.Produce(new ProducerOptions<string>
        {
            AcceptIf = peer =>
            {
                if (peer.Id == slow.Local.Id && held.TrySetResult())
                    resume.Wait(WaitTimeout);
                else if (peer.Tags.Contains("seen"))
                    reevaluated.TrySetResult();
                return !peer.Tags.Contains("unwanted");
            },
        });
        var consumer = other.Streams.Consume<string>();
        await LoopbackNodes.DiscoverAllAsync(home, other);
        await consumer.When.Subscribed().WaitAsync().AsTask().WaitAsync(WaitTimeout);

        var late = slow.Streams.Consume<string>();
        await LoopbackNodes.DiscoverAllAsync(home, slow);
        await held.Task.WaitAsync(WaitTimeout);
        var channel = Assert.Single(late.Producers);
        slow.Discovery.AddTags("unwanted");
        await home.Discovery.FeedAsync(slow.Discovery.Me);
        other.Discovery.AddTags("seen");
        await home.Discovery.FeedAsync(other.Discovery.Me);
        await reevaluated.Task.WaitAsync(WaitTimeout); // implies that the earlier update of the slow node was processed too
        resume.Set();
        await channel.Disconnected.WaitAsync(WaitTimeout);
        Assert.Equal(CloseCode.NotAllowed, channel.CloseReason);
    }
}
