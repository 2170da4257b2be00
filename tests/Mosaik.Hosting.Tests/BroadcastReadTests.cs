using System.Threading.Channels;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>With read-your-writes, a listener sees the write that a message announces. Each read must also have asked the leader, because a write can overtake its message.</summary>
public sealed class BroadcastReadTests : ClusterHosts, IAsyncDisposable
{
    private readonly List<IHost> _hosts = [];
    private readonly Channel<int> _reads = Channel.CreateUnbounded<int>();
    private List<Table<int, int>> _tables = [];
    private List<Broadcast<int>> _buses = [];

    private long RoundCount => _tables[2].SharedInstance.ReadBarrier.RoundCount;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(static host => ((IAsyncDisposable)host).DisposeAsync().AsTask()));
        Dispose();
    }

    [Theory, Slow]
    [InlineData("loop"), InlineData("operator"), InlineData("request"), InlineData("ended request"), InlineData("helper")]
    public async Task A_read_after_a_message_is_current_and_survives_an_outage(string kind)
    {
        await StartAsync();
        var listening = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var listener = ListenAsync();
        await listening.Task.WaitAsync(BusyMachine.Timeout);
        for (var n = 1; n <= 5; n++)
        {
            await _tables[0].SetAsync(0, n);
            var rounds = RoundCount;
            await _buses[0].SendAsync(n);
            Assert.Equal((n, true), (await ReceiveAsync(), RoundCount > rounds));
        }

        await Task.WhenAll(_tables[0].DisposeAsync().AsTask(), _tables[1].DisposeAsync().AsTask());
        await _tables[2].When.Online().Not().WaitAsync(TestContext.Current.CancellationToken).AsTask().WaitAsync(BusyMachine.Timeout);
        for (var n = 0; n < 5; n++)
        {
            await _buses[0].SendAsync(0);
            Assert.Equal(5, await ReceiveAsync());
        }

        await _buses[2].DisposeAsync();
        await listener;

        async Task ListenAsync()
        {
            var request = kind.EndsWith("request", StringComparison.Ordinal) ? ReadScope.Begin() : null;
            await (request?.PrepareAsync(new ReadProfile(), CancellationToken.None) ?? Task.CompletedTask);
            var loop = ReadAllAsync(kind == "operator" ? _buses[2].Where(static message => !message.IsGap) : _buses[2], callsHelper: kind == "helper");
            if (kind == "ended request")
                request?.Dispose();
            listening.SetResult();
            await loop;
        }

        async Task<int> ReceiveAsync()
        {
            var read = _reads.Reader.ReadAsync().AsTask();
            await await Task.WhenAny(read, listener).WaitAsync(BusyMachine.Timeout);
            return await read;
        }
    }

    [Fact, Slow]
    public async Task One_round_covers_the_messages_that_have_arrived_and_a_listener_without_reads_needs_none()
    {
        await StartAsync();
        await using var messages = _buses[2].GetAsyncEnumerator();
        var rounds = RoundCount;
        for (var n = 0; n < 3; n++)
        {
            await _buses[0].SendAsync(n);
            Assert.True(await messages.MoveNextAsync());
        }

        Assert.Equal(rounds, RoundCount);
        await _tables[0].SetAsync(0, 7);
        for (var n = 0; n < 100; n++)
            await _buses[0].SendAsync(n);
        await BusyMachine.UntilAsync(() => _buses[2].UnreadCount == 100);
        for (var n = 0; n < 100; n++)
            Assert.Equal((true, 7), (await messages.MoveNextAsync(), _tables[2].Find(0)?.Value));
        Assert.Equal(rounds + 1, RoundCount);
    }

    private async Task ReadAllAsync(IAsyncEnumerable<BroadcastMessage<int>> messages, bool callsHelper)
    {
        await foreach (var _ in messages)
        {
            if (callsHelper)
                await RestartInHelperAsync();
            await _reads.Writer.WriteAsync(_tables[2].Find(0)?.Value ?? 0);
        }

        // Only the helper's own reads may throw in an outage.
        async Task RestartInHelperAsync() => await Get<Network>(_hosts[2]).Collections.RestartReadScopeAsync();
    }

    private async Task StartAsync()
    {
        var cluster = new TestCluster(replicas: 3, TimeSpan.FromMilliseconds(10));
        while (_hosts.Count < 3)
        {
            _hosts.Add(await StartAsync("Testing", builder =>
            {
                AddShop(builder);
                cluster.AddReplica(builder.Services);
            }));
        }

        await cluster.WaitUntilIdleAsync();
        _tables = _hosts.ConvertAll(static host => Get<Network>(host).Collections.Table<int, int>("stock"));
        _buses = _hosts.ConvertAll(static host => Get<Network>(host).Streams.Broadcast<int>("changes"));
        foreach (var table in _tables)
            await table.When.Online().WaitAsync(TestContext.Current.CancellationToken);
        await _buses[0].WaitForListenersAsync(2).AsTask().WaitAsync(BusyMachine.Timeout);
    }
}
