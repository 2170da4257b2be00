using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>The notice for a message type or a hub that a release has renamed.</summary>
public sealed class RenameTests
{
    [Theory, InlineData("consumer", "message type"), InlineData("replicas", "message type"), InlineData("hubs", "hub"), InlineData("both", null), InlineData("producers", null)]
    public void Nodes_that_use_two_names_are_reported(string setup, string? expected)
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var (old, next) = ((await shop.StartAsync("web-1")).Streams, (await shop.StartAsync("web-2")).Streams);
            object[] handles = setup switch
            {
                "consumer" => [old.Produce<Order>(), next.Consume<Purchase>()],
                "replicas" => [old.Produce<Order>(), old.Consume<Order>(), next.Produce<Purchase>(), next.Consume<Purchase>()],
                "hubs" => [old.Broadcast<int>("signalr/1/Shop.Chat"), next.Broadcast<int>("signalr/1/Shop.ChatHub")],
                "both" => [old.Produce<Order>(), next.Consume<Order>(), next.Consume<Purchase>()],
                _ => [old.Produce<Order>(), next.Produce<Purchase>()],
            };
            await shop.DelayAsync(5);
            var notices = (await shop.WatchAsync()).Health.Notices;
            if (expected is null)
                Assert.Empty(notices);
            else
                Assert.EndsWith($"may be one {expected} under two names.", Assert.Single(notices).Summary, StringComparison.Ordinal);
            GC.KeepAlive(handles);
        });
    }

    [WireName("Shop::Order")]
    public sealed record Order(int Id);

    public sealed record Purchase(int Id);
}
