using Medallion.Threading;
using Microsoft.Extensions.Logging;
using Mosaik.DistributedLock;
using Mosaik.Hosting.Tests;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>Locks on full nodes in simulated time, through the interfaces of DistributedLock.</summary>
public sealed class LockTests : IDisposable
{
    private static readonly NetworkOptions Three = new() { Replicas = 3 };

    private SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Waiters_acquire_a_released_lock_immediately_in_order_with_increasing_tokens() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var held = await servers[0].Locks.AcquireLockAsync("job");
        Assert.Null(await servers[0].Locks.TryAcquireLockAsync("job"));
        Assert.Null(await servers[1].Locks.TryAcquireLockAsync("job"));
        Assert.NotNull(await servers[1].Locks.TryAcquireLockAsync("Job"));
        List<Task<IDistributedSynchronizationHandle>> waiting = [];
        foreach (var i in (int[])[2, 0, 1, 2])
        {
            waiting.Add(servers[i].Locks.AcquireLockAsync("job").AsTask());
            await WaitAsync(1);
        }

        await WaitAsync(120); // a lock has no time limit
        Assert.False(held.HandleLostToken.IsCancellationRequested);
        foreach (var next in waiting)
        {
            Assert.False(next.IsCompleted);
            var (token, start) = (TokenOf(held), _world.Time.GetTimestamp());
            await held.DisposeAsync();
            held = await next;
            Assert.True(TokenOf(held) > token);
            Assert.InRange(_world.Time.GetElapsedTime(start).TotalMilliseconds, 0, 20);
        }
    });

    [Fact]
    public void A_semaphore_admits_its_count_and_the_permit_of_a_partitioned_holder_returns() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var cutOff = await servers[0].Locks.AcquireSemaphoreAsync("job", 2);
        var held = await servers[1].Locks.AcquireSemaphoreAsync("job", 2);
        Assert.Null(await servers[2].Locks.TryAcquireSemaphoreAsync("job", 2));
        Assert.NotNull(await servers[2].Locks.TryAcquireLockAsync("job"));
        Assert.NotNull(await servers[2].Locks.TryAcquireWriteLockAsync("job"));
        await held.DisposeAsync();
        held = await servers[1].Locks.TryAcquireSemaphoreAsync("job", 2);
        _world.Isolate(servers[0].Node);
        await servers[2].Locks.AcquireSemaphoreAsync("job", 2);
        Assert.Equal((true, false), (cutOff.HandleLostToken.IsCancellationRequested, held?.HandleLostToken.IsCancellationRequested));
    });

    [Fact]
    public void Readers_share_a_lock_and_a_waiting_writer_keeps_later_readers_out() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var (first, second) = (await servers[0].Locks.AcquireReadLockAsync("job"), await servers[1].Locks.AcquireReadLockAsync("job"));
        var writing = servers[2].Locks.AcquireWriteLockAsync("job").AsTask();
        await WaitAsync(1);
        Assert.Null(await servers[0].Locks.TryAcquireReadLockAsync("job"));
        var reading = servers[0].Locks.AcquireReadLockAsync("job").AsTask();
        await first.DisposeAsync();
        await WaitAsync(1);
        Assert.False(writing.IsCompleted);
        await second.DisposeAsync();
        var writer = await writing;
        await WaitAsync(1);
        Assert.True(TokenOf(writer) > TokenOf(second) && !reading.IsCompleted);
        await writer.DisposeAsync();
        await reading;
    });

    [Fact]
    public void Invalid_arguments_throw_at_the_call() => _world.Run(async () =>
    {
        var locks = (await JoinAsync()).Locks;
        Action[] calls =
        [
            () => _ = locks.CreateLock("job").AcquireAsync(TimeSpan.FromSeconds(-2)).AsTask(),
            () => _ = locks.CreateLock("job").TryAcquireAsync(TimeSpan.FromDays(30)).AsTask(),
            () => locks.CreateSemaphore("job", 0),
        ];
        Assert.All(calls, static call => Assert.Throws<ArgumentOutOfRangeException>(call));
    });

    [Fact]
    public void A_waiter_that_times_out_or_cancels_leaves_the_queue() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var held = await servers[0].Locks.AcquireLockAsync("job");
        var error = await Assert.ThrowsAsync<TimeoutException>(async () => await servers[1].Locks.AcquireLockAsync("job", TimeSpan.FromSeconds(3)));
        Assert.Contains("another caller holds it", error.Message);
        using var cancel = new CancellationTokenSource(TimeSpan.FromSeconds(1), _world.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await servers[2].Locks.AcquireLockAsync("job", null, cancel.Token));
        await WaitAsync(1);
        await held.DisposeAsync();
        await held.DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() => held.HandleLostToken);
        Assert.NotNull(await servers[0].Locks.TryAcquireLockAsync("job", TimeSpan.FromTicks(1)));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void An_isolated_holder_is_notified_before_another_acquires_the_lock(bool leads) => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var holder = servers.First(server => server.Locks.When.IsLeader().IsMet == leads);
        var held = await holder.Locks.AcquireLockAsync("job");
        var (cutAt, lostAt) = (_world.Time.GetTimestamp(), 0L);
        held.HandleLostToken.Register(() => lostAt = _world.Time.GetTimestamp());
        _world.Isolate(holder.Node);
        var next = await servers.First(server => server != holder).Locks.AcquireLockAsync("job");
        Assert.InRange(_world.Time.GetElapsedTime(cutAt).TotalSeconds, 9, leads ? 13 : 10.1); // the next leader may commit its last renewal
        Assert.InRange(_world.Time.GetElapsedTime(lostAt).TotalSeconds, 2, leads ? 6 : 2.1);
        Assert.True(TokenOf(next) > TokenOf(held));
        Assert.Null(await holder.Locks.TryAcquireLockAsync("another"));
        await held.DisposeAsync();

        _world.Heal();
        await WaitAsync(40);
        Assert.False(next.HandleLostToken.IsCancellationRequested);
        Assert.Null(await holder.Locks.TryAcquireLockAsync("job"));
        Assert.NotNull(await holder.Locks.TryAcquireLockAsync("another"));
    });

    [Fact]
    public void A_lock_survives_a_leader_failure_and_the_replacement_of_all_other_servers() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var (leader, holder) = (servers.Single(static s => s.Locks.When.IsLeader().IsMet), servers.First(static s => !s.Locks.When.IsLeader().IsMet));
        var held = await holder.Locks.AcquireLockAsync(new string('\ud800', 5000));
        _world.Crash(leader.Node);
        var fresh = await JoinAsync();
        await WaitAsync(60);
        await servers.Single(server => server != leader && server != holder).Node.DisposeAsync();
        await JoinAsync();
        await WaitAsync(60);
        Assert.False(held.HandleLostToken.IsCancellationRequested);
        Assert.Null(await fresh.Locks.TryAcquireLockAsync(new string('\ud800', 5000)));
    });

    [Fact]
    public void When_a_node_leaves_its_holders_are_notified_and_its_waiters_fail() => _world.Run(async () =>
    {
        var server = (await StartAsync())[0];
        var held = await server.Locks.AcquireLockAsync("job");
        var waiting = server.Locks.AcquireLockAsync("job").AsTask();
        await server.Node.DisposeAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => waiting);
        await WaitAsync(0.001);
        Assert.True(held.HandleLostToken.IsCancellationRequested);
        await held.DisposeAsync();
        await server.Locks.DisposeAsync();
    });

    [Theory]
    [InlineData("node", "shut down or left"), InlineData("provider", "shut down or left"), InlineData("partition", "could not reach a quorum")]
    public void The_warning_for_a_lost_lock_names_its_cause(string cause, string expected) => _world.Run(async () =>
    {
        using var log = new CapturedLog();
        using var loggers = new LoggerFactory([log]);
        await JoinAsync();
        await JoinAsync();
        var node = await _world.StartAsync("shop", Three);
        var locks = new MosaikLockProvider(node, logger: loggers.CreateLogger<MosaikLockProvider>());
        await locks.When.RosterComplete();
        var held = await locks.AcquireLockAsync("job");
        if (cause == "partition")
            _world.Isolate(node);
        else
            await (cause == "node" ? node.DisposeAsync() : locks.DisposeAsync());
        await WaitAsync(20);
        Assert.Contains(expected, Assert.Single(log.Warnings));
        await held.DisposeAsync();
    });

    [Fact]
    public void Tokens_increase_even_after_all_servers_restart_without_their_state() => _world.Run(async () =>
    {
        var servers = await StartAsync();
        var before = TokenOf(await servers[0].Locks.AcquireLockAsync("job"));
        servers.ForEach(server => _world.Crash(server.Node));
        Assert.True(TokenOf(await (await StartAsync())[0].Locks.AcquireLockAsync("job")) > before);
    });

    [Fact]
    public void Locks_require_a_quorum_configuration() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        Assert.Contains("Mosaik:Replicas", Assert.Throws<MosaikConfigurationException>(() => new MosaikLockProvider(node)).Message);
    });

    /// <summary>Runs three seeds by default. Set <c>MOSAIK_LOCK_SEEDS=500</c> for more.</summary>
    [Fact, Slow]
    public void Under_random_partitions_a_lock_never_has_two_holders_and_is_eventually_free()
    {
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_LOCK_SEEDS"), out var count) ? count : 3;
        for (var seed = 1; seed <= seeds; seed++)
        {
            _world.Dispose();
            _world = new SimulatedWorld((ulong)seed);
            _world.Run(() => ContendAsync(seed));
        }
    }

    private static long TokenOf(IDistributedSynchronizationHandle handle) => ((MosaikLockHandle)handle).FencingToken;

    private async Task ContendAsync(int seed)
    {
        var (random, servers) = (new Random(seed), await StartAsync());
        var (holders, lastToken, turns, isOver) = (new List<CancellationToken>(), 0L, 0, false);
        Task[] workers = [.. Enumerable.Range(0, 6).Select(i => WorkAsync(servers[i % 3].Locks))];
        for (var step = 0; step < 12; step++)
        {
            _world.Isolate(servers[random.Next(3)].Node);
            await WaitAsync(Math.Pow(20, random.NextDouble()));
            if (random.Next(3) == 0)
                continue; // without healing, the next step may leave no quorum
            _world.Heal();
            await WaitAsync(random.Next(20));
        }

        _world.Heal();
        await WaitAsync(60);
        isOver = true;
        await Task.WhenAll(workers);
        await WaitAsync(1);
        Assert.True(turns >= 5 && await servers[0].Locks.TryAcquireLockAsync("job") is not null, $"seed {seed}: it is not free after {turns} turns");

        async Task WorkAsync(IDistributedLockProvider locks)
        {
            while (!isOver)
            {
                await WaitAsync(random.NextDouble());
                await using var handle = await locks.TryAcquireLockAsync("job", TimeSpan.FromSeconds(random.Next(3) * random.Next(15)));
                if (handle is null)
                    continue;
                Assert.True(holders.TrueForAll(static lost => lost.IsCancellationRequested) && TokenOf(handle) > lastToken, $"seed {seed}: two hold it");
                (lastToken, turns) = (TokenOf(handle), turns + 1);
                holders.Add(handle.HandleLostToken);
                await WaitAsync(Math.Pow(16, random.NextDouble()) - 1);
                holders.Remove(handle.HandleLostToken);
            }
        }
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<Server> JoinAsync()
    {
        var node = await _world.StartAsync("shop", Three);
        return new Server(node, new MosaikLockProvider(node));
    }

    private async Task<List<Server>> StartAsync()
    {
        List<Server> servers = [await JoinAsync(), await JoinAsync(), await JoinAsync()];
        foreach (var server in servers)
            await server.Locks.When.RosterComplete();
        return servers;
    }

    private sealed record Server(Network Node, MosaikLockProvider Locks);
}
