using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests load balancing, capacity, failover and draining.</summary>
public sealed class FunctionRoutingTests
{
    [Fact]
    public void Even_the_first_burst_is_spread_over_equally_near_handlers() => Run(async w =>
    {
        w.Serve(w.A);
        w.Serve(w.B);
        await w.DelayAsync(5);
        Assert.Equal(20, (await CallManyAsync(w.A.Functions.Caller(Sleep), 40, 100)).Count(static node => node == "a"));
    });

    [Fact]
    public void A_distant_handler_gets_only_the_overflow() => Run(async w =>
    {
        var latency = TimeSpan.FromMilliseconds(50);
        w.World.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
        w.Serve(w.Client, new() { MaxConcurrentCalls = 8 });
        w.Serve(w.A);
        var caller = await w.ConnectAsync(2);
        await w.DelayAsync(5);
        Assert.Equal(2, (await CallManyAsync(caller, 10, 100)).Count(static node => node == "a"));
    });

    [Fact]
    public void A_slow_first_ping_does_not_make_a_Rust_handler_distant() => Run(
        async w =>
        {
            var (normal, latency) = (w.World.Links.Default, TimeSpan.FromMilliseconds(50));
            w.World.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
            w.Serve(w.Client);
            w.Serve(w.A);
            await w.DelayAsync(120);
            var connecting = w.ConnectAsync(2);
            await w.DelayAsync(0.4);
            w.World.Links.Default = normal;
            Assert.Equal(20, (await CallManyAsync(await connecting, 40, 100)).Count(static node => node == "a"));
        },
        handlers: new() { Discovery = new() { Gossip = new() { EmulatesRust = true } } });

    [Fact]
    public void Free_capacity_is_used_at_once_and_shared_with_distant_callers() => Run(async w =>
    {
        w.Serve(w.A, new() { MaxConcurrentCalls = 1 });
        var remote = await w.ConnectAsync(1);
        var local = w.MeasureAsync(CallManyAsync(w.A.Functions.Caller(Sleep), 20, 100));
        Assert.InRange(await w.MeasureAsync(CallManyAsync(remote, 4, 100)), 0.4, 0.9);
        Assert.InRange(await local, 2.4, 2.45);
    });

    [Fact]
    public void Waiting_calls_are_bounded_and_a_timeout_says_why() => Run(async w =>
    {
        var caller = w.Client.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromMilliseconds(70), MaxWaitingCalls = 1 });
        Assert.Equal(0.07, await w.MeasureAsync(FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "No known node")));
        w.Serve(w.A, new() { MaxConcurrentCalls = 1 });
        var running = FailsAsync((await w.ConnectAsync(1)).CallAsync(60_000), CallOutcome.Unknown, "has not replied");
        var waiting = FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "MaxConcurrentCalls");
        await FailsAsync(caller.CallAsync(0), CallOutcome.NotStarted, "MaxWaitingCalls");
        Assert.Equal((true, false, true), ((await waiting).IsSafeToRepeat, (await running).IsSafeToRepeat, (await running).IsTransient));
    });

    [Theory, InlineData(true, true, true), InlineData(false, true, true), InlineData(true, false, true), InlineData(true, true, false)]
    public void A_call_runs_again_only_if_all_releases_declare_it_idempotent(bool byCaller, bool byFirst, bool bySecond) => Run(async w =>
    {
        w.Serve(w.A, function: Sleep with { Idempotent = byFirst });
        var caller = await w.ConnectAsync(1, Sleep with { Idempotent = byCaller });
        var call = caller.CallAsync(5000);
        w.Serve(w.B, function: Sleep with { Idempotent = bySecond });
        await caller.When.Available().AtLeast(2);
        w.World.Crash(w.A);
        var runsAgain = byCaller && byFirst && bySecond;
        if (runsAgain)
            Assert.InRange(await w.MeasureAsync(call.AsTask()), 5, 8);
        else
            await FailsAsync(call, CallOutcome.Unknown, "outcome is unknown");
        Assert.Equal(runsAgain ? 2 : 1, w.Starts.Count);
        Assert.InRange(await w.MeasureAsync(CallManyAsync(caller, 10, 0)), 0, 0.01);
    });

    [Theory]
    [InlineData("killed", 1.5), InlineData("silent", 3), InlineData("deaf", 3)]
    public void New_calls_avoid_a_failed_handler(string failure, double seconds) => Run(async w =>
    {
        w.Serve(w.A);
        w.Serve(w.B);
        var caller = await w.ConnectAsync(2);
        if (failure == "killed")
            w.World.Kill(w.A);
        else if (failure == "silent")
            w.World.Crash(w.A);
        else
            w.World.Links.Set(w.Client.Local.Endpoint.LocalAddresses[0].Address, w.A.Local.Endpoint.LocalAddresses[0].Address, new() { Loss = 1 });
        await w.DelayAsync(seconds);
        Assert.Equal(["b"], (await CallManyAsync(caller, 10, 0)).Distinct(StringComparer.Ordinal));
    });

    [Theory, InlineData(0), InlineData(0.1), InlineData(0.2)]
    public void A_handler_gets_no_call_after_the_first_report_of_its_closed_port(double phase) => Run(async w =>
    {
        w.Serve(w.A);
        w.Serve(w.B);
        var caller = await w.ConnectAsync(2);
        await w.DelayAsync(5 + phase);
        w.World.Kill(w.A);
        var first = CallManyAsync(caller, 2, 100);
        await w.DelayAsync(0.05);
        Assert.Equal(["b"], (await CallManyAsync(caller, 40, 100)).Distinct(StringComparer.Ordinal));
        await Assert.ThrowsAsync<FunctionException>(() => first);
    });

    [Fact]
    public void A_false_report_of_a_closed_port_fails_and_repeats_no_call() => Run(async w =>
    {
        w.Serve(w.A, function: Sleep with { Idempotent = true });
        var caller = await w.ConnectAsync(1, Sleep with { Idempotent = true });
        var running = caller.CallAsync(5000);
        w.Serve(w.B, function: Sleep with { Idempotent = true });
        await caller.When.Available().AtLeast(2);
        w.World.ReportClosedPort(w.Client, w.A);
        await w.DelayAsync(0.3);
        Assert.Contains("a", await CallManyAsync(caller, 10, 100));
        Assert.Equal("a", await running);
        Assert.Equal(11, w.Starts.Count);
    });

    [Fact]
    public void A_call_survives_a_short_partition() => Run(async w =>
    {
        w.Serve(w.A);
        var call = (await w.ConnectAsync(1)).CallAsync(1000);
        w.World.Isolate(w.A);
        await w.DelayAsync(5);
        w.World.Heal();
        Assert.Equal("a", await call);
    });

    [Fact]
    public void A_stopping_node_finishes_its_calls_and_refuses_those_in_transit() => Run(async w =>
    {
        w.Serve(w.A);
        w.Serve(w.B);
        var caller = await w.ConnectAsync(2);
        var running = CallManyAsync(caller, 2, 10_000);
        await w.DelayAsync(1);
        var inTransit = CallManyAsync(caller, 2, 0);
        await w.A.DisposeAsync();
        Assert.Equal(["a", "b"], (await running).Order(StringComparer.Ordinal));
        Assert.Equal(["b", "b"], await inTransit);
    });

    [Fact]
    public void The_running_calls_of_a_stopping_node_can_call_its_other_functions() => Run(async w =>
    {
        w.Serve(w.A);
        var outer = new FunctionDefinition<int, string>("outer");
        w.A.Functions.Serve(outer, async (seconds, call) =>
        {
            await w.DelayAsync(seconds);
            return await w.A.Functions.Caller(Sleep).CallAsync(100, call.CancellationToken);
        });
        var call = (await w.ConnectAsync(1, outer)).CallAsync(2);
        await w.DelayAsync(1);
        await w.A.DisposeAsync();
        Assert.Equal("a", await call);
    });

    [Fact]
    public void A_handler_that_ignores_its_token_delays_the_drain_only_until_its_timeout() => Run(async w =>
    {
        var stuck = new FunctionDefinition<int>("stuck");
        var handler = w.A.Functions.Serve(stuck, (seconds, _) => w.DelayAsync(seconds), new() { DrainTimeout = TimeSpan.FromSeconds(2) });
        var call = FailsAsync(w.Client.Functions.Caller(stuck).CallAsync(100), CallOutcome.Unknown, "handler stopped");
        await w.DelayAsync(5);
        Assert.Equal(2, await w.MeasureAsync(handler.DisposeAsync().AsTask()));
        await call;
        w.A.Functions.Serve(stuck, (seconds, _) => w.DelayAsync(seconds));
        await w.Client.Functions.Caller(stuck).CallAsync(0);
    });

    [Fact]
    public void Calls_follow_the_leader() => Run(async w =>
    {
        var nodes = new[] { w.Client, w.A, w.B };
        var groups = Array.ConvertAll(nodes, static node => node.Groups.Join(GroupKey.FromSecret("leaders"), new GroupOptions { Safety = Safety.Majority(3) }));
        foreach (var (node, group) in nodes.Zip(groups))
            w.Serve(node, new HandlerOptions().OnLeaderOf(group));
        var caller = await w.ConnectAsync(1);
        await w.DelayAsync(10);
        var interrupted = FailsAsync(caller.CallAsync(20_000), CallOutcome.Unknown, "lost the leadership");
        await w.DelayAsync(1);
        Assert.True(await groups.Single(static group => group.IsLeader).StepDownAsync());
        await interrupted;
        Assert.InRange(await w.MeasureAsync(CallManyAsync(caller, 6, 0)), 0, 1);
        Assert.Equal(groups[0].Leader, Assert.Single(w.Starts.Skip(1).Distinct()).Local.Id);
    });

    [Fact]
    public void Calls_on_the_wire_of_Rust_wait_for_capacity_and_carry_typed_errors() => Run(
        async w =>
        {
            var typed = new FunctionDefinition<int, int, string>("typed");
            w.A.Functions.Serve(typed, static (_, call) => throw new FunctionException<string>($"deadline: {call.TimeRemaining}"));
            var handler = w.Serve(w.A, new() { MaxConcurrentCalls = 1 });
            var caller = await w.ConnectAsync(1);
            Assert.InRange(await w.MeasureAsync(CallManyAsync(caller, 4, 200)), 0.8, 1.5);
            var error = await Assert.ThrowsAsync<FunctionException<string>>(async () => await w.Client.Functions.Caller(typed).CallAsync(0));
            Assert.Equal("deadline: ", error.Error);
            await FailsAsync(caller.CallAsync(60_000), CallOutcome.Unknown, "timed out");
            await w.DelayAsync(1);
            Assert.Equal((5, 0), (w.Starts.Count, handler.RunningCalls));

            // Rust sends this code before and during a call, so the code proves nothing.
            var call = FailsAsync(caller.CallAsync(0), CallOutcome.Unknown, "11404");
            await handler.DisposeAsync();
            await call;
        },
        client: new() { Format = DatumFormat.Json() },
        handlers: new() { Discovery = new() { Gossip = new() { EmulatesRust = true } } });
}
