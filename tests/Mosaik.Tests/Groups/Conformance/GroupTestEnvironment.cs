using Mosaik.Groups;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;
using ElectionGroup = Mosaik.Groups.Group<Mosaik.Groups.Unit, Mosaik.Groups.Unit, Mosaik.Groups.Unit>;

namespace Mosaik.Tests.Groups.Conformance;

/// <summary>The environment of a group conformance test: nodes, time and deadlines.</summary>
internal abstract class GroupTestEnvironment
{
    public abstract TimeProvider Time { get; }

    /// <summary>Whether time is virtual, so that durations can be asserted exactly.</summary>
    public abstract bool IsTimeExact { get; }

    /// <summary>Starts a node with no known peers.</summary>
    public abstract Task<Network> StartAsync();

    /// <summary>Every node learns the current entry of every other.</summary>
    public abstract Task DiscoverAsync(params Network[] nodes);

    /// <summary>Waits for a task, which must complete within the limit.</summary>
    public abstract Task WithinAsync(Task task, TimeSpan limit);

    /// <summary>Advances virtual time to check that nothing else happens. In real time, it returns immediately.</summary>
    public abstract Task SettleAsync(double seconds);

    public abstract Task UntilAsync(Func<bool> condition, double seconds, string what);

    public async Task<Network[]> StartManyAsync(int count)
    {
        var nodes = new Network[count];
        for (var i = 0; i < count; i++)
            nodes[i] = await StartAsync();
        return nodes;
    }

    /// <summary>Joins the counter group.</summary>
    public CounterGroup Join(Network node, Counter? machine = null, GroupOptions? options = null) =>
        GroupWorld.Join(node, machine, WithTimeouts(options ?? new GroupOptions()));

    /// <summary>Joins a stateless group, which only elects a leader.</summary>
    public ElectionGroup JoinElection(Network node, GroupKey? key = null, GroupOptions? options = null) =>
        node.Groups.Join(key ?? GroupWorld.Key, WithTimeouts(options ?? new GroupOptions()));

    /// <summary>Nodes that know each other and are online in one counter group, the first one leading.</summary>
    public async Task<(Network[] Nodes, CounterGroup[] Groups)> ClusterAsync(int count, Func<int, GroupOptions>? options = null)
    {
        var nodes = await StartManyAsync(count);
        var groups = new CounterGroup[count];
        groups[0] = Join(nodes[0], options: options?.Invoke(0));
        await WithinAsync(groups[0].When.IsLeader().WaitAsync(), GroupWorld.ElectionWait);
        for (var i = 1; i < count; i++)
            groups[i] = Join(nodes[i], options: options?.Invoke(i));
        await DiscoverAsync(nodes);
        foreach (var group in groups)
        {
            await WithinAsync(group.When.LeaderIs(nodes[0].Local.Id).WaitAsync(), GroupWorld.ElectionWait);
            await WithinAsync(group.When.Online().WaitAsync(), GroupWorld.ElectionWait);
        }

        return (nodes, groups);
    }

    public async Task<T> WithinAsync<T>(ValueTask<T> task, TimeSpan limit)
    {
        var running = task.AsTask();
        await WithinAsync((Task)running, limit);
        return await running;
    }

    public Task WithinAsync(ValueTask task, TimeSpan limit) => WithinAsync(task.AsTask(), limit);

    public Task<T> WithinAsync<T>(ValueTask<T> task, double seconds) => WithinAsync(task, TimeSpan.FromSeconds(seconds));

    public Task WithinAsync(ValueTask task, double seconds) => WithinAsync(task, TimeSpan.FromSeconds(seconds));

    /// <summary>Applies this environment's timeouts, without changing any option that affects the group id.</summary>
    protected abstract GroupOptions WithTimeouts(GroupOptions options);
}

/// <summary>In-memory transport and virtual time.</summary>
internal sealed class VirtualGroupEnvironment(GroupWorld world) : GroupTestEnvironment
{
    public override TimeProvider Time => world.Time;

    public override bool IsTimeExact => true;

    public override Task<Network> StartAsync() => world.StartAsync();

    public override Task DiscoverAsync(params Network[] nodes) => world.DiscoverAsync(nodes);

    public override Task WithinAsync(Task task, TimeSpan limit) => task.WaitAsync(limit, world.Time);

    public override Task SettleAsync(double seconds) => world.DelayAsync(seconds);

    public override Task UntilAsync(Func<bool> condition, double seconds, string what) => world.UntilAsync(condition, seconds, what);

    protected override GroupOptions WithTimeouts(GroupOptions options) => options;
}

/// <summary>
/// QUIC on loopback, on a host that may be busy, so deadlines are checked only in virtual time. The first member has a short election
/// timeout. The others have a long one, so that a slow host is not mistaken for a leader failure.
/// </summary>
internal sealed class UdpGroupEnvironment : GroupTestEnvironment, IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);

    private readonly LoopbackNodes _nodes = new() { GroupsOptions = LongHandshakeTimeout };
    private bool _hasFirst;

    /// <summary>
    /// Keeps bonds stable on a busy host. The acceptor lists a bond before the initiator reads the response, and removes the bond again if
    /// the initiator times out.
    /// </summary>
    public static GroupsOptions LongHandshakeTimeout { get; } = new() { HandshakeTimeout = TimeSpan.FromSeconds(20) };

    public override TimeProvider Time => TimeProvider.System;

    public override bool IsTimeExact => false;

    public override Task<Network> StartAsync() => _nodes.StartAsync();

    public override Task DiscoverAsync(params Network[] nodes) => LoopbackNodes.DiscoverAllAsync(nodes);

    public override Task WithinAsync(Task task, TimeSpan limit) =>
        task.WaitAsync(BusyMachine.Timeout, TestContext.Current.CancellationToken);

    public override Task SettleAsync(double seconds) => Task.CompletedTask;

    public override async Task UntilAsync(Func<bool> condition, double seconds, string what)
    {
        var start = Time.GetTimestamp();
        while (!condition())
        {
            Assert.True(Time.GetElapsedTime(start) < BusyMachine.Timeout, $"not within {BusyMachine.Timeout}: {what}");
            await Task.Delay(Pause, TestContext.Current.CancellationToken);
        }
    }

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    protected override GroupOptions WithTimeouts(GroupOptions options)
    {
        var electionTimeout = _hasFirst ? 6 : 0.6;
        _hasFirst = true;
        return options with
        {
            Consensus = options.Consensus with
            {
                ElectionTimeout = TimeSpan.FromSeconds(electionTimeout),
                ElectionTimeoutJitter = TimeSpan.FromSeconds(0.5),
                BootstrapDelay = TimeSpan.FromSeconds(0.2),
                ForwardTimeout = TimeSpan.FromSeconds(20),
                QueryTimeout = TimeSpan.FromSeconds(20),
            },
        };
    }
}

/// <summary>The base class of tests that Rust mosaik also has. Each runs in virtual time and over UDP.</summary>
public abstract class GroupConformanceTests
{
    internal abstract Task RunAsync(Func<GroupTestEnvironment, Task> test);

    internal static Task RunVirtuallyAsync(Func<GroupTestEnvironment, Task> test)
    {
        using var world = new GroupWorld();
        world.Run(() => test(new VirtualGroupEnvironment(world)));
        return Task.CompletedTask;
    }

    internal static async Task RunOnUdpAsync(Func<GroupTestEnvironment, Task> test)
    {
        await using var env = new UdpGroupEnvironment();
        await test(env);
    }
}
