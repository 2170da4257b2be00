using Mosaik.Functions;
using Mosaik.Primitives;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests that failures and null responses keep their meaning on their way to the caller.</summary>
public sealed class FunctionErrorTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_transient_failure_stays_transient_through_several_handlers(bool isIdempotent) => Run(async w =>
    {
        var (outer, middle) = (new FunctionDefinition<int, string>("outer") { Idempotent = isIdempotent }, new FunctionDefinition<int, string>("middle"));
        w.A.Functions.Serve(outer, (number, _) => w.A.Functions.Caller(middle).CallAsync(number));
        w.B.Functions.Serve(
            middle, (number, _) => number == 0 ? throw new IOException("A bug.") : w.B.Functions.Caller(Sleep, new() { Timeout = TimeSpan.FromSeconds(1) }).CallAsync(0));
        var transient = await FailsAsync(w.Client.Functions.Caller(outer).CallAsync(1), CallOutcome.Failed, "a transient exception");
        Assert.Equal((true, false), (transient.IsTransient, transient.IsSafeToRepeat));
        Assert.False((await FailsAsync(w.Client.Functions.Caller(outer).CallAsync(0), CallOutcome.Failed, "an exception")).IsTransient);
    });

    [Fact]
    public void A_call_fails_promptly_if_every_handler_is_incompatible() => Run(async w =>
    {
        var node = await w.World.StartAsync("f", new() { Name = "pricing-1" });
        node.Functions.Serve(new FunctionDefinition<CouponOrder, int>("quote"), static (order, _) => order.Count);
        var function = new FunctionDefinition<Order, int>("quote");
        var caller = w.Client.Functions.Caller(function);
        var failure = FailsAsync(caller.CallAsync(new("a", 2)), CallOutcome.NotStarted, "'quote' has no compatible handler");
        Assert.InRange(await w.MeasureAsync(failure), 3, 4);
        var error = await failure;
        Assert.False(error.IsTransient);
        Assert.Matches("pricing-1.*Count.*use the new type under a new name", error.Message);

        // A restart of the only compatible handler fails no call.
        var compatible = w.B.Functions.Serve(function, static (order, _) => order.Count);
        Assert.Equal(2, await caller.CallAsync(new("a", 2)));
        await w.DelayAsync(1);
        await compatible.DisposeAsync();
        var call = caller.CallAsync(new("a", 3));
        await w.DelayAsync(7);
        w.B.Functions.Serve(function, static (order, _) => order.Count);
        Assert.Equal(3, await call);
    });

    [Fact]
    public void A_null_response_of_a_JSON_node_reaches_a_default_node() => Run(
        async w =>
        {
            var find = new FunctionDefinition<int, Order?>("find");
            var handler = w.A.Functions.Serve(find, static (id, _) => id == 1 ? new Order("a", 1) : null);
            Assert.Null(await w.Client.Functions.Caller(find).CallAsync(2));
            Assert.Equal(new Order("a", 1), await w.Client.Functions.Caller(find).CallAsync(1));
            Assert.Equal((2, 0), (handler.ServedCalls, handler.FailedCalls));
        },
        handlers: new() { Format = DatumFormat.Json() });

    public sealed record Order(string Item, int Count);

    public sealed record CouponOrder(string Item, string Coupon, int Count);
}
