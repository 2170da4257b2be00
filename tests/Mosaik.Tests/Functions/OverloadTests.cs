using Mosaik.Bench.Overload;
using Mosaik.Functions;
using Mosaik.Tests.Networking;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests load shedding and the limits on the memory of calls.</summary>
public sealed class OverloadTests
{
    private static readonly FunctionDefinition<byte[], int> Upload = new("upload"), OtherUpload = new("other");

    [Theory, InlineData(30, false), InlineData(1, false), InlineData(3, true)]
    public void Excess_calls_do_not_start_and_the_capacity_succeeds(int timeout, bool usesToken) => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 2 });
        w.Serve(w.B, new() { MaxConcurrentCalls = 2 });
        await w.ConnectAsync(2);
        var caller = w.Client.Functions.Caller(Sleep, usesToken ? null : new() { Timeout = TimeSpan.FromSeconds(timeout) });
        var seconds = (2 * timeout) + 20;
        var calls = await w.OfferAsync(16, seconds, async number =>
        {
            using var cancellation = new CancellationTokenSource(usesToken ? TimeSpan.FromSeconds(timeout) : Timeout.InfiniteTimeSpan, w.World.Time);
            return await caller.CallAsync(400 + (number * 37 % 200), cancellation.Token);
        });
        Assert.InRange(calls.Count(static call => call.Outcome is null), 0.93 * 8 * seconds, calls.Length);
        if (!usesToken)
            Assert.InRange(calls.Count(static call => call.Outcome == CallOutcome.Unknown), 0, 0.02 * calls.Length);
    });

    [Fact]
    public void A_burst_that_can_finish_in_time_succeeds_beside_later_and_impatient_calls() => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 2 });
        var caller = await w.ConnectAsync(1);
        await w.OfferAsync(12, 20, _ => caller.CallAsync(500)); // an earlier overload must leave no trace
        var running = CallManyAsync(caller, 2, 500);
        var impatient = w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromMilliseconds(100) }).CallAsync(500);
        var burst = CallManyAsync(caller, 110, 500);
        Assert.Equal(0, (await w.OfferAsync(3, 30, _ => caller.CallAsync(500))).ShareOf(null));
        await Task.WhenAll(running, burst, FailsAsync(impatient, CallOutcome.NotStarted, "timed out"));
    });

    [Theory]
    [InlineData(1, new[] { 18_000, 200, 200, 200 })]
    [InlineData(1, new[] { 13_000, 13_000, 200, 200 })]
    [InlineData(8, new[] { 18_000, 200, 25_000 })]
    [InlineData(0, new[] { 4000, 4000, 4000, 4000, 4000, 4000, 4000, 200 })]
    public void Short_calls_behind_long_calls_are_not_shed(int secondsApart, int[] durations) => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 1 });
        var caller = await w.ConnectAsync(1);
        for (var round = 0; round < 3; round++)
        {
            List<Task> calls = [];
            foreach (var milliseconds in durations)
            {
                calls.Add(caller.CallAsync(milliseconds).AsTask());
                await w.DelayAsync(secondsApart);
            }

            await Task.WhenAll(calls);
        }

        Assert.Equal(3 * durations.Length, w.Starts.Count);
    });

    [Fact]
    public void Highly_variable_durations_keep_the_slots_busy_with_calls_that_succeed() => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 4 });
        await w.ConnectAsync(1);
        var caller = w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(5) });
        var random = new Random(1);
        var calls = await w.OfferAsync(30, 40, _ => caller.CallAsync(random.Next(20) == 0 ? 4000 : 50));
        Assert.InRange(calls.Count(static call => call.Outcome == CallOutcome.Unknown), 0, 8);
    });

    [Theory, InlineData(30), InlineData(100)]
    public void A_queue_inside_the_handler_lowers_its_concurrency(int perSecond)
    {
        var log = new ListLogger();
        Run(
            async w =>
            {
                // The handler has a pool of four connections, and the default MaxConcurrentCalls.
                var (pool, isLimited) = (Enumerable.Repeat(Task.CompletedTask, 4).ToArray(), true);
                w.A.Functions.Serve(Sleep, async (number, call) =>
                {
                    var work = pool[number % 4] = UseAsync(isLimited ? pool[number % 4] : Task.CompletedTask, call.CancellationToken);
                    await work.WaitAsync(call.CancellationToken);
                    call.CancellationToken.ThrowIfCancellationRequested();
                    return "a";
                });
                await w.ConnectAsync(1);
                var (caller, random) = (w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(4) }), new Random(1));
                var calls = await w.OfferAsync(perSecond, 30, _ => caller.CallAsync(random.Next(4)));
                Assert.InRange(calls.Count(static call => call is { Second: >= 16, Outcome: null }), 0.9 * 20 * 14, calls.Length);
                Assert.Contains(log.Lines, static line => line.Id == 3511);

                isLimited = false;
                await w.DelayAsync(10);
                Assert.InRange(await w.MeasureAsync(CallManyAsync(caller, 200, 0)), 0.2, 0.25);

                async Task UseAsync(Task previous, CancellationToken token)
                {
                    await previous;
                    if (!token.IsCancellationRequested)
                        await Task.WhenAny(w.DelayAsync(0.2).WaitAsync(token));
                }
            },
            handlers: new() { LoggerFactory = log });
    }

    [Fact]
    public void Timeouts_of_a_handler_without_a_queue_limit_nothing() => Run(async w =>
    {
        w.Serve(w.A);
        await w.ConnectAsync(1);
        var caller = w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(2) });
        var calls = await w.OfferAsync(20, 20, number => caller.CallAsync(number < 40 ? 10 : number < 200 ? 60_000 : number % 2 * 60_000));
        Assert.DoesNotContain(calls, static call => call.Outcome == CallOutcome.NotStarted);
    });

    [Fact]
    public void Running_calls_of_all_functions_share_the_memory_quota_and_the_others_wait() => Run(
        async w =>
        {
            const int Bytes = 30_000, Fitting = (2 << 20) / 8 * 3 / (3 * Bytes);
            var (running, peak) = (0, 0);
            var inner = new FunctionDefinition<byte[], int>("inner");
            w.A.Functions.Serve(inner, static (request, _) => request.Length);
            w.Serve(w.A);
            var handlers = Array.ConvertAll([Upload, OtherUpload], function => w.A.Functions.Serve(function, async (request, call) =>
            {
                peak = Math.Max(peak, ++running);
                await w.DelayAsync(1);
                var length = await w.A.Functions.Caller(inner).CallAsync(request, call.CancellationToken);
                running--;
                return length;
            }));
            var small = await w.ConnectAsync(1);
            var calls = Task.WhenAll(Enumerable.Range(0, 64).Select(i => w.Client.Functions.Caller(i % 2 == 0 ? Upload : OtherUpload).CallAsync(new byte[Bytes]).AsTask()));
            await w.DelayAsync(0.5);
            Assert.InRange(await w.MeasureAsync(small.CallAsync(0).AsTask()), 0, 0.01);
            Assert.InRange(await w.MeasureAsync(calls), 5, 11);
            Assert.InRange(peak, Fitting, Fitting + 1);
            Assert.InRange(handlers.Sum(static handler => handler.Driver.GetSnapshot().Refused), 1, 80); // a refused request is uploaded again only when it fits
            Assert.Equal(0, w.A.Functions.Subsystem.Server.Context.Budget.RunningCalls.Bytes);
        },
        handlers: new() { ResourceProbe = new FixedHeap(6) });

    [Fact]
    public void Waiting_calls_of_all_functions_share_the_memory_quota() => Run(
        async w =>
        {
            var request = new byte[3_000_000];
            var waiting = Enumerable.Range(0, 5).Select(_ => FailsAsync(w.Client.Functions.Caller(Upload).CallAsync(request), CallOutcome.NotStarted, "No known node")).ToArray();
            Assert.True((await FailsAsync(w.Client.Functions.Caller(OtherUpload).CallAsync(request), CallOutcome.NotStarted, "memory limit")).IsSafeToRepeat);
            await Task.WhenAll(waiting);
            await FailsAsync(w.Client.Functions.Caller(OtherUpload).CallAsync(request), CallOutcome.NotStarted, "No known node");
        },
        client: new() { ResourceProbe = new FixedHeap(48) });

    [Theory, InlineData(false), InlineData(true)]
    public void A_small_quota_neither_refuses_nor_delays_calls_that_fit_the_heap(bool hasHeapLimit)
    {
        var options = new NetworkOptions { MemoryQuota = "2MiB", ResourceProbe = hasHeapLimit ? new FixedHeap(1024) : null };
        Run(
            async w =>
            {
                w.A.Functions.Serve(Upload, async (request, _) =>
                {
                    await w.DelayAsync(10);
                    return request.Length;
                });
                var budget = w.Client.Functions.Subsystem.Server.Context.Budget;
                var (request, spareBytes) = (new byte[1_000_000], budget.SpareBytes);
                var calls = Task.WhenAll(Enumerable.Range(0, 20).Select(_ => w.Client.Functions.Caller(Upload).CallAsync(request).AsTask()));
                var spareBytesDuringCalls = budget.SpareBytes;
                Assert.InRange(await w.MeasureAsync(calls), 10, 15);
                Assert.Equal(spareBytes, spareBytesDuringCalls); // the caches keep their room
            },
            options,
            options);
    }

    [Fact]
    public void A_quick_call_with_a_short_timeout_is_not_shed_because_other_calls_are_long() => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 1 });
        var caller = await w.ConnectAsync(1);
        await CallManyAsync(caller, 2, 10_000);
        var running = caller.CallAsync(1000);
        Assert.Equal("a", await w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(5) }).CallAsync(10));
        await running;
    });
}
