using Mosaik.Functions;
using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Tests.Monitoring;

/// <summary>Functions in the status.</summary>
public sealed class FunctionStatusTests
{
    private const string Healthy = "The network is healthy.", NoHandler = "The function 'quote' has no available handler.";

    private static readonly FunctionDefinition<int, int> Quote = new("quote");

    [Fact]
    public void Missing_busy_and_failing_handlers_are_reported_until_they_recover()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var caller = (await shop.StartAsync("web-1")).Functions.Caller(Quote, new() { Timeout = TimeSpan.FromMinutes(5) });
            var (server, gate) = (await shop.StartAsync("pricing-1"), new TaskCompletionSource<int>());
            await shop.WatchAsync();
            var calls = Task.WhenAll(caller.CallAsync(1).AsTask(), caller.CallAsync(1).AsTask(), caller.CallAsync(1).AsTask());
            await shop.WaitForHeadlineAsync(NoHandler, 10);

            await using var handler = server.Functions.Serve(Quote, async (divisor, _) => await gate.Task / divisor, new() { MaxConcurrentCalls = 1 });
            await shop.WaitForHeadlineAsync("The function 'quote' has too little capacity.");
            await shop.DelayAsync(2);
            var function = Assert.Single(shop.Overview.Functions);
            Assert.True(function is { Name: "quote", Capacity: 1, Running: 1, Waiting: 2 }, function.ToString());
            Assert.Equal(server.Local.Id, Assert.Single(function.GetParticipants(FunctionRole.Handler)).Node);

            gate.SetResult(1);
            await calls;
            await shop.WaitForHeadlineAsync(Healthy);
            for (var i = 0; i < 5; i++)
                await Assert.ThrowsAsync<FunctionException>(() => caller.CallAsync(0).AsTask());
            await shop.WaitForHeadlineAsync("The function 'quote' fails every call.");
            Assert.True(shop.Overview.Functions[0].FailureRate > 0);
            await caller.CallAsync(1);
            await shop.WaitForHeadlineAsync(Healthy);
        });
    }

    [Fact]
    public void A_short_timeout_does_not_hide_a_missing_handler_and_a_node_without_status_is_listed()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var caller = (await shop.StartAsync("web-1")).Functions.Caller(Quote, new() { Timeout = TimeSpan.FromMilliseconds(100) });
            await Assert.ThrowsAsync<FunctionException>(() => caller.CallAsync(1).AsTask());
            Assert.Equal(NoHandler, (await shop.WatchAsync()).Health.Headline);
            await shop.WaitForHeadlineAsync(Healthy, 65);

            var server = await shop.StartAsync("private", configure: static options => options with { SharesStatus = false });
            await using var handler = server.Functions.Serve(Quote, static (number, _) => number);
            await shop.DelayAsync(15);
            Assert.Null(Assert.Single(Assert.Single(shop.Overview.Functions).GetParticipants(FunctionRole.Handler)).Counters);
        });
    }
}
