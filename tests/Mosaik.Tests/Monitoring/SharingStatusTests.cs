using System.Text.Json;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Streams;

namespace Mosaik.Tests.Monitoring;

/// <summary>Shared subscriptions in the status.</summary>
public sealed class SharingStatusTests : IDisposable
{
    private const string Readings = "readings";

    private static readonly SharedSubscriptionOptions<int> Alerts = new() { Name = "alerts", Key = static device => device, MaxAttempts = 1 };

    private readonly WatchedShop _shop = new(1);

    public void Dispose() => _shop.Dispose();

    [Fact]
    public void The_status_has_the_members_their_shares_and_the_oldest_message_of_all_producers() => _shop.World.Run(async () =>
    {
        Producer<int>[] producers = [await ProduceAsync("gateway-1"), await ProduceAsync("gateway-2")];
        foreach (var name in (string[])["processor-1", "processor-2"])
            await JoinAsync(name, device => device < 0 ? _shop.DelayAsync(1000) : Task.CompletedTask, Alerts with { Concurrency = 2 });
        await _shop.WatchAsync();
        await producers[0].WriteAsync(-1);
        for (var i = 0; i < 1000; i++)
            await producers[i % 2].WriteAsync(i);
        Assert.Empty(await ReadCodesAsync(20));

        var shared = Assert.Single(Assert.Single(_shop.Overview.Streams).SharedSubscriptions);
        Assert.Matches(@"^processor-1 [45]\d%, processor-2 [45]\d%$", shared.DescribeMembers(_shop.Overview.GetNodeName));
        Assert.InRange(shared.OldestAge.TotalSeconds, 17, 20);
        using var json = JsonDocument.Parse(OverviewJson.Format(_shop.Overview));
        var listed = json.RootElement.GetProperty("streams")[0].GetProperty("sharedSubscriptions")[0];
        Assert.Equal((1, 2), (listed.GetProperty("unfinished").GetInt32(), listed.GetProperty("members").GetArrayLength()));
        Assert.Equal(["subscription-lagging"], await ReadCodesAsync(20));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_subscription_without_members_degrades_the_status_after_five_minutes(bool hasDashboard) => _shop.World.Run(async () =>
    {
        var producer = await ProduceAsync("gateway");
        if (hasDashboard)
            (await _shop.StartAsync("dashboard")).Streams.Consume<int>(Readings);
        var member = await JoinAsync("processor", _ => _shop.DelayAsync(1), Alerts);
        await _shop.WatchAsync();
        for (var i = 0; i < 10; i++)
            await producer.WriteAsync(i);
        await member.DisposeAsync();
        var flush = producer.FlushAsync().AsTask();

        Assert.Equal(["subscription-without-members"], await ReadCodesAsync(15));
        Assert.Empty(_shop.Overview.Health.Problems);
        await _shop.DelayAsync(400);
        Assert.Contains(hasDashboard ? "0 messages wait" : "0 were given up", Assert.Single(_shop.Overview.Health.Problems).Cause, StringComparison.Ordinal);
        Assert.Equal(hasDashboard, flush.Exception?.InnerException is MessagesLostException);
        await JoinAsync("successor", static _ => Task.CompletedTask, Alerts);
        Assert.Empty(await ReadCodesAsync(70));
    });

    [Fact]
    public void A_blocking_member_a_waiting_member_and_a_skipped_message_are_named() => _shop.World.Run(async () =>
    {
        var producer = await ProduceAsync("gateway");
        await JoinAsync("processor", device => device == 0 ? throw new InvalidOperationException("broken") : _shop.DelayAsync(1000), Alerts);
        await _shop.WatchAsync();
        await JoinAsync("updated", static _ => Task.CompletedTask, Alerts with { Key = null });
        for (var i = 0; i < 2000; i++)
            _ = producer.WriteAsync(i).AsTask();

        Assert.Equal(["subscription-abandoned", "subscription-blocks-writers", "subscription-member-waits"], await ReadCodesAsync(20));
        Assert.Contains(_shop.Overview.Health.Notices, static notice => notice.Cause.Contains("throttled by member processor", StringComparison.Ordinal));
    });

    [Fact]
    public void A_producer_that_cannot_share_degrades_the_status() => _shop.World.Run(async () =>
    {
        var gateway = await _shop.StartAsync("gateway", configure: static options => options with { Streams = new() { EmulatesRust = true } });
        gateway.Streams.Produce<int>(Readings);
        await JoinAsync("processor", static _ => Task.CompletedTask, Alerts);
        await _shop.WatchAsync();
        Assert.Equal(["producer-cannot-share"], await ReadCodesAsync(5));
        Assert.Contains("Update the producer", Assert.Single(_shop.Overview.Health.Problems).Fix, StringComparison.Ordinal);
    });

    private async Task<Producer<int>> ProduceAsync(string name) => (await _shop.StartAsync(name)).Streams.Produce<int>(Readings);

    private async Task<Network> JoinAsync(string name, Func<int, Task> handle, SharedSubscriptionOptions<int> options)
    {
        var node = await _shop.StartAsync(name);
        _ = node.Streams.ProcessAsync(Readings, (message, _) => handle(message.Value), options);
        return node;
    }

    private async Task<List<string>> ReadCodesAsync(double afterSeconds)
    {
        await _shop.DelayAsync(afterSeconds);
        return [.. _shop.Overview.Health.Problems.Concat(_shop.Overview.Health.Notices).Select(static problem => problem.Code).Order(StringComparer.Ordinal)];
    }
}
