using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Waiting;

namespace Mosaik.Tests.Networking;

/// <summary>Tests hedged dials, which start further attempts while there is no response.</summary>
public sealed class HedgedDialTests
{
    private static readonly TimeSpan[] RedialTimes = [Seconds(2), Seconds(4)];

    [Fact]
    public void Attempts_start_on_schedule_and_only_the_first_runs_to_the_deadline()
    {
        using var world = new LinkWorld();
        var begun = new List<double>();
        var ended = new List<double>();
        world.Scheduler.Run(async () =>
        {
            using var timeout = new CancellationTokenSource(Seconds(10), world.Scheduler.TimeProvider);
            var dial = Dial(world, async stop =>
            {
                begun.Add(world.Scheduler.Now.TotalSeconds);
                return await NeverAsync(world, () => ended.Add(world.Scheduler.Now.TotalSeconds), stop);
            });
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                async () => await dial.RunAsync(RedialTimes, static () => true, timeout.Token));
        }, Seconds(60));
        Assert.Equal([0, 2, 4], begun);
        Assert.Equal([2.9, 4.9, 10], ended);
    }

    [Fact]
    public void The_attempt_that_completes_wins_and_the_others_are_cancelled()
    {
        using var world = new LinkWorld();
        int attempts = 0, cancelled = 0;
        world.Scheduler.Run(async () =>
        {
            var dial = Dial(world, async stop => ++attempts == 2
                ? (await world.ConnectAsync(WireProtocol.Ping)).Client
                : await NeverAsync(world, () => cancelled++, stop));
            var connection = await dial.RunAsync(RedialTimes, static () => true, default);
            Assert.Null(connection.CloseInfo);
            Assert.InRange(world.Scheduler.Now, Seconds(2), Seconds(2.9));
        }, Seconds(60));
        Assert.Equal((2, 1), (attempts, cancelled));
    }

    [Fact]
    public void A_connection_that_comes_second_is_closed()
    {
        using var world = new LinkWorld();
        world.Scheduler.Run(async () =>
        {
            var made = new List<ITransportConnection>();
            var dial = Dial(world, async _ =>
            {
                var isFirst = made.Count == 0;
                var connection = (await world.ConnectAsync(WireProtocol.Ping)).Client;
                made.Add(connection);
                await Task.Delay(Seconds(isFirst ? 3 : 0.5), world.Scheduler.TimeProvider, CancellationToken.None); // ignores cancellation
                return connection;
            });
            var winner = await dial.RunAsync(RedialTimes, static () => true, default);
            Assert.Same(made[1], winner);
            Assert.NotNull(made[0].CloseInfo);
            Assert.Null(winner.CloseInfo);
        }, Seconds(60));
    }

    [Fact]
    public void A_refusal_stops_all_attempts()
    {
        using var world = new LinkWorld();
        var attempts = 0;
        world.Scheduler.Run(async () =>
        {
            var dial = Dial(world, async stop => ++attempts == 2
                ? throw new TransportException(TransportErrorKind.ConnectFailed, "refused")
                : await NeverAsync(world, static () => { }, stop));
            var e = await Assert.ThrowsAsync<TransportException>(async () => await dial.RunAsync(RedialTimes, static () => true, default));
            Assert.Equal("refused", e.Message);
            Assert.Equal(Seconds(2), world.Scheduler.Now);
        }, Seconds(60));
        Assert.Equal(2, attempts);
    }

    [Fact]
    public void Attempts_that_the_budget_forbids_are_left_out()
    {
        using var world = new LinkWorld();
        int attempts = 0, asked = 0;
        world.Scheduler.Run(async () =>
        {
            using var timeout = new CancellationTokenSource(Seconds(10), world.Scheduler.TimeProvider);
            var dial = Dial(world, stop =>
            {
                attempts++;
                return NeverAsync(world, static () => { }, stop);
            });
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                async () => await dial.RunAsync(RedialTimes, () => ++asked > 1, timeout.Token));
        }, Seconds(60));
        Assert.Equal((2, 2), (attempts, asked));
    }

    [Fact]
    public void A_local_address_change_starts_an_attempt_that_runs_to_the_deadline()
    {
        using var world = new LinkWorld();
        var begun = new List<double>();
        var ended = new List<double>();
        world.Scheduler.Run(async () =>
        {
            using var timeout = new CancellationTokenSource(Seconds(10), world.Scheduler.TimeProvider);
            var dial = Dial(world, async stop =>
            {
                begun.Add(world.Scheduler.Now.TotalSeconds);
                return await NeverAsync(world, () => ended.Add(world.Scheduler.Now.TotalSeconds), stop);
            });
            using var moves = world.Scheduler.TimeProvider.CreateTimer(_ => dial.OnLocalAddressChanged(), null, Seconds(3), Timeout.InfiniteTimeSpan);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                async () => await dial.RunAsync([], static () => true, timeout.Token));
        }, Seconds(60));
        Assert.Equal([0, 3], begun);
        Assert.Equal([10, 10], ended);
    }

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private static HedgedDial Dial(LinkWorld world, Func<CancellationToken, ValueTask<ITransportConnection>> connect) =>
        new(connect, world.Scheduler.TimeProvider, world.Scheduler);

    private static async ValueTask<ITransportConnection> NeverAsync(LinkWorld world, Action ended, CancellationToken stop)
    {
        try
        {
            return await new Completion<ITransportConnection>(world.Scheduler).WaitAsync(stop);
        }
        finally
        {
            ended();
        }
    }
}
