using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Errors tell the caller what helps.</summary>
public sealed class ErrorAdviceTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_write_says_that_the_other_replicas_have_not_opened_the_collection() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        await _world.DiscoverAsync(nodes);
        var map = nodes[0].Collections.Map<int, int>("visits", new CollectionOptions { Safety = Safety.Majority(3) });

        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => map.SetAsync(1, 1).AsTask());

        Assert.Contains("they have not opened the group or collection", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_decimal_priority_names_the_option_that_accepts_it() => _world.Run(async () =>
    {
        var collections = (await _world.StartAsync()).Collections;

        var error = Assert.ThrowsAny<Exception>(() => collections.PriorityQueue<decimal, int, int>("bids"));

        Assert.Contains("PriorityOrder.ByComparer", error.Message, StringComparison.Ordinal);
        await collections.PriorityQueue<decimal, int, int>("bids", options: new() { PriorityOrder = PriorityOrder.ByComparer }).SetAsync(1.5m, 1, 1);
    });

    [Fact]
    public void A_lost_reply_is_permanent()
    {
        var group = new GroupOfflineException<int>("g", [1], OfflineOutcome.Unknown, OfflineReason.ReplyLost, null);
        var collection = new CollectionOfflineException<int>("c", 1, group);

        Assert.Equal((false, false, false, false), (group.IsTransient, group.IsSafeToRepeat, collection.IsTransient, collection.IsSafeToRepeat));
    }
}
