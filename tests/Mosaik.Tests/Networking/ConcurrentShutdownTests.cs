using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Networking;

/// <summary>Disposing a node at any moment, from several threads, must not hang or throw anything but shutdown exceptions.</summary>
public sealed class ConcurrentShutdownTests
{
    private static readonly TimeSpan WaitTimeout = BusyMachine.Timeout;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_start_may_be_cancelled_at_any_moment()
    {
        for (var i = 0; i < 20; i++)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
            stop.CancelAfter(TimeSpan.FromMilliseconds(i * 0.5));
            var options = new NetworkOptions { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
            await AssertCompletesAsync(Task.Run(async () => await (await ProtocolNode.StartAsync("ending", options, stop.Token)).DisposeAsync(), Token));
        }
    }

    [Fact]
    public async Task A_node_may_be_disposed_on_several_threads_while_it_connects_and_joins()
    {
        await using var nodes = new LoopbackNodes();
        using var silent = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var port = ((IPEndPoint)silent.Client.LocalEndPoint!).Port; // it is bound
        var nobody = new EndpointAddress(SecretKey.FromText("nobody").PeerId, new TransportAddress.Ip(IPAddress.Loopback, port));
        for (var i = 0; i < 8; i++)
        {
            var node = await nodes.StartAsync();
            var sync = node.SyncWithAsync(nobody, Token).AsTask();
            var group = node.Groups.Join(GroupKey.Generate());
            var online = group.When.Online().WaitAsync(Token).AsTask();
            await Task.Delay(i * 5, Token); // another moment each time
            await RunConcurrentlyAsync(node.DisposeAsync, node.DisposeAsync, group.DisposeAsync, node.DisposeAsync);
            await AssertCompletesAsync(sync);
            await AssertCompletesAsync(online);
        }
    }

    [Fact, Slow]
    public async Task Both_sides_of_a_stream_can_be_disposed_during_open_write_and_read()
    {
        await using var nodes = new LoopbackNodes();
        for (var i = 0; i < 8; i++)
        {
            var (a, b) = (await nodes.StartAsync(), await nodes.StartAsync());
            await b.SyncWithAsync(a.Local.Address, Token);
            var (producer, consumer) = (a.Streams.Produce<int>(), b.Streams.Consume<int>());
            var reading = consumer.ReadAsync(Token).AsTask();
            var writing = producer.WriteAsync(1, Token).AsTask();
            await Task.Delay(i, Token); // another moment each time
            var opening = Task.Run(() => a.Streams.Produce<long>(), Token);
            await RunConcurrentlyAsync(a.DisposeAsync, producer.DisposeAsync, consumer.DisposeAsync, b.DisposeAsync);
            await AssertCompletesAsync(reading);
            await AssertCompletesAsync(writing);
            await AssertCompletesAsync(opening);
        }
    }

    [Fact]
    public async Task A_read_loop_can_dispose_its_own_consumer_and_node()
    {
        await using var nodes = new LoopbackNodes();
        var (a, b) = (await nodes.StartAsync(), await nodes.StartAsync());
        await b.SyncWithAsync(a.Local.Address, Token);
        var (producer, consumer) = (a.Streams.Produce<int>(), b.Streams.Consume<int>());
        await producer.When.Subscribed().WaitAsync(Token);
        await producer.WriteAsync(1, Token);
        await producer.WriteAsync(2, Token);
        var seen = new List<int>();
        await foreach (var datum in consumer)
        {
            seen.Add(datum);
            await consumer.DisposeAsync().AsTask().WaitAsync(WaitTimeout, Token);
            await b.DisposeAsync().AsTask().WaitAsync(WaitTimeout, Token);
        }

        Assert.Equal(1, seen[0]); // the second message may follow if it was already buffered
        await b.Completion;
    }

    [Fact]
    public async Task Timeouts_can_be_unlimited()
    {
        var options = new NetworkOptions
        {
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            OnlineTimeout = TimeSpan.MaxValue,
            ShutdownTimeout = TimeSpan.MaxValue,
        };
        var node = await ProtocolNode.StartAsync("patient", options, Token);
        await node.DisposeAsync().AsTask().WaitAsync(WaitTimeout, Token);
        await node.Completion;
    }

    private static Task RunConcurrentlyAsync(params Func<ValueTask>[] ends) =>
        Task.WhenAll(ends.Select(end => Task.Run(async () => await end(), Token))).WaitAsync(WaitTimeout, Token);

    /// <summary>Asserts that a task completes, or fails because its node or handle was closed.</summary>
    private static async Task AssertCompletesAsync(Task task)
    {
        try
        {
            await task.WaitAsync(WaitTimeout, Token);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException or ChannelClosedException or ObjectDisposedException)
        {
            Token.ThrowIfCancellationRequested();
        }
    }
}
