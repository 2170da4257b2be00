using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams.Conformance;

/// <summary>Provides the nodes, clock and timeouts of a conformance test.</summary>
internal abstract class ConformanceHarness
{
    public abstract DateTimeOffset UtcNow { get; }

    /// <summary>Starts a node with an empty catalog.</summary>
    public abstract Task<Network> StartAsync();

    /// <summary>Awaits a task with a timeout.</summary>
    public abstract Task WithinAsync(Task task, double seconds);

    /// <summary>Advances virtual time, to show that nothing more happens. Does nothing in real time.</summary>
    public abstract Task SettleAsync(double seconds);

    /// <summary>Waits for one polling interval.</summary>
    public abstract Task PauseAsync();

    public abstract bool HasTimedOut(double seconds, long since);

    public abstract long Timestamp { get; }

    public async Task<Network[]> StartManyAsync(int count)
    {
        var nodes = new Network[count];
        for (var i = 0; i < count; i++)
            nodes[i] = await StartAsync();
        return nodes;
    }

    public Task WithinAsync(ValueTask task, double seconds = 3) => WithinAsync(task.AsTask(), seconds);

    public async Task<T> WithinAsync<T>(ValueTask<T> task, double seconds = 3)
    {
        var running = task.AsTask();
        await WithinAsync((Task)running, seconds);
        return await running;
    }

    public async Task UntilAsync(Func<bool> condition, double seconds, string what)
    {
        var start = Timestamp;
        while (!condition())
        {
            Assert.False(HasTimedOut(seconds, start), $"not within {seconds} s: {what}");
            await PauseAsync();
        }
    }

    /// <summary>The equivalent of discover_all in Rust's test harness.</summary>
    public Task DiscoverAllAsync(params Network[] nodes) => WithinAsync(LoopbackNodes.DiscoverAllAsync(nodes), 5);

    /// <summary>Syncs the catalogs of two nodes.</summary>
    public Task DialAsync(Network from, Network to) => WithinAsync(from.SyncWithAsync(to.Local.Address), 5);

    public async Task<T> ReceiveAsync<T>(Consumer<T> consumer, double seconds = 3) =>
        await WithinAsync(consumer.ReadAsync(), seconds);

    public Task SubscribedAsync<T>(Consumer<T> consumer, double seconds = 3, int count = 1) =>
        WithinAsync(consumer.When.Subscribed().AtLeast(count).WaitAsync(), seconds);

    public Task SubscribedAsync<T>(Producer<T> producer, double seconds = 3, int count = 1) =>
        WithinAsync(producer.When.Subscribed().AtLeast(count).WaitAsync(), seconds);

    /// <summary>Polls a condition as the Rust tests do: starts a wait, checks whether it has completed, and cancels it.</summary>
    public static async Task<bool> PollAsync(ChannelCondition condition)
    {
        using var cancel = new CancellationTokenSource();
        var wait = condition.WaitAsync(cancel.Token).AsTask();
        var ready = wait.IsCompleted;
        cancel.Cancel();
        try
        {
            await wait;
        }
        catch (OperationCanceledException)
        {
            Assert.False(ready);
        }

        return ready;
    }
}

/// <summary>In-memory transport and virtual time.</summary>
internal sealed class VirtualHarness(StreamWorld world) : ConformanceHarness
{
    public override DateTimeOffset UtcNow => world.Time.GetUtcNow();

    public override long Timestamp => world.Time.GetTimestamp();

    public override Task<Network> StartAsync() => world.StartAsync();

    public override Task WithinAsync(Task task, double seconds) => task.WaitAsync(TimeSpan.FromSeconds(seconds), world.Time);

    public override Task SettleAsync(double seconds) => world.DelayAsync(seconds);

    public override Task PauseAsync() => world.DelayAsync(0.01);

    public override bool HasTimedOut(double seconds, long since) => world.Time.GetElapsedTime(since).TotalSeconds >= seconds;
}

/// <summary>
/// Runs tests over QUIC on loopback. Timeouts are generous because the machine may be busy; only <see cref="VirtualHarness"/> checks timing.
/// </summary>
internal sealed class UdpHarness : ConformanceHarness, IAsyncDisposable
{
    private readonly LoopbackNodes _nodes = new();

    public override DateTimeOffset UtcNow => DateTimeOffset.UtcNow;

    public override long Timestamp => TimeProvider.System.GetTimestamp();

    public override Task<Network> StartAsync() => _nodes.StartAsync();

    public override Task WithinAsync(Task task, double seconds) =>
        task.WaitAsync(BusyMachine.Timeout, TestContext.Current.CancellationToken);

    public override Task SettleAsync(double seconds) => Task.CompletedTask;

    public override Task PauseAsync() => Task.Delay(5, TestContext.Current.CancellationToken);

    public override bool HasTimedOut(double seconds, long since) =>
        TimeProvider.System.GetElapsedTime(since) >= BusyMachine.Timeout;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();
}

/// <summary>The base class of tests ported from Rust mosaik, which run both in virtual time and over UDP.</summary>
public abstract class ConformanceTests
{
    internal abstract Task RunAsync(Func<ConformanceHarness, Task> test);

    internal static Task RunInVirtualTimeAsync(Func<ConformanceHarness, Task> test)
    {
        using var world = new StreamWorld();
        world.Run(() => test(new VirtualHarness(world)));
        return Task.CompletedTask;
    }

    internal static async Task RunOverUdpAsync(Func<ConformanceHarness, Task> test)
    {
        await using var harness = new UdpHarness();
        await test(harness);
    }
}

/// <summary>The datum types of the Rust tests.</summary>
[WireName("all::Data1")]
public readonly record struct Data1(string Value);

/// <inheritdoc cref="Data1"/>
[WireName("all::Data2")]
public readonly record struct Data2(string Value);
