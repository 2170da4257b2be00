using Mosaik.Collections;

namespace Mosaik.Tests.Collections;

/// <summary>
/// Merges after a partition that starts under a Rust leader. There are no versions to order two values, and the leader may not report the
/// fork point.
/// </summary>
public sealed class RustLedMergeTests
{
    private const int Early = 1;
    private const int Late = 2;
    private const int Other = 3;

    private delegate Task Partition(params int[] sides);

    [Fact]
    public void A_late_member_does_not_restore_a_key_that_was_merged_and_removed() => Run(1, async (maps, partition) =>
    {
        await maps[Early].SetAsync("job", 1);
        await partition(0, 1, 0, 1);
        Assert.True(await maps[Other].TryCompareExchangeAsync("job", 1, default));
        await partition(0, 0, 0, 0);
        Assert.All(maps, map => Assert.Equal(["other"], map.Keys));
    });

    [Fact]
    public void A_late_member_knows_a_value_that_was_merged_over_an_earlier_one() => Run(1, members: 5, scenario: async (maps, partition) =>
    {
        await maps[Early].SetAsync("job", 1);
        await partition(0, 1, 0, 1, 0);
        await maps[Late].SetAsync("job", 2);
        await partition(0, 1, 1, 1, 0);
        Assert.True(await maps[Other].TryCompareExchangeAsync("job", 2, default));
        await partition(0, 0, 0, 0, 0);
        Assert.All(maps, map => Assert.Equal(["other"], map.Keys));
    });

    // The seed decides which side has the higher term, and therefore wins.
    [Theory, Slow]
    [InlineData(1), InlineData(2), InlineData(3), InlineData(4), InlineData(5), InlineData(6)]
    public void A_late_members_value_loses_to_a_later_write_from_its_own_side(ulong seed) => Run(seed, async (maps, partition) =>
    {
        await maps[Late].SetAsync("job", 1);
        await partition(0, 0, 2, 1);
        await maps[Early].SetAsync("job", 2);
        await maps[Late].SetAsync("late", 1);
        await partition(0, 1, 2, 1);
        await partition(0, 1, 1, 1);
        await partition(0, 0, 0, 0);
        Assert.All(maps, map => Assert.Equal("job=2 late=1 other=1", Text(map)));
    });

    [Theory]
    [InlineData(1), InlineData(2)]
    public void Followers_of_a_Rust_leader_merge_into_the_state_of_another_Rust_member(ulong seed) => Run(seed, isOtherPlain: true, scenario: async (maps, partition) =>
    {
        await maps[Early].SetAsync("job", 1);
        for (var i = 0; i < 10; i++)
            await maps[Other].SetAsync("other", 1);
        await partition(0, 0, 0, 0);
        Assert.All(maps, map => Assert.Equal("job=1 other=1", Text(map)));
    });

    // With these seeds, the Rust member is elected before its follower has reconnected to the other side.
    [Theory]
    [InlineData(15), InlineData(29), InlineData(33)]
    public void A_follower_merges_when_its_Rust_leader_returns_with_the_other_sides_state(ulong seed) => Run(seed, async (maps, partition) =>
    {
        await partition(0, 0, 2, 1);
        await maps[Early].SetAsync("job", 1);
        await partition(0, 0, 2, 0);
        Assert.All([maps[0], maps[Early], maps[Other]], map => Assert.Equal("job=1 other=1", Text(map)));
    });

    private static Map<string, int> Open(Network node, bool isPlain) => node.Collections.Map<string, int>("m", new() { DisablesExtensions = isPlain });

    private static string Text(Map<string, int> map) => string.Join(' ', map.Select(e => $"{e.Key}={e.Value}").Order());

    /// <summary>Runs a scenario after one member has been isolated and has written.</summary>
    private static void Run(ulong seed, Func<Map<string, int>[], Partition, Task> scenario, bool isOtherPlain = false, int members = 4)
    {
        using var world = new CollectionWorld(seed);
        world.Run(async () =>
        {
            var nodes = await world.StartAsync(members);
            var plain = Open(nodes[0], isPlain: true);
            await plain.SetAsync("job", 0);
            Map<string, int>[] maps = [plain, .. nodes[1..].Select(n => Open(n, isOtherPlain && n == nodes[Other]))];
            await world.OnlineAsync(maps);
            await plain.SetAsync("done", 0);
            await world.DelayAsync(1);
            await PartitionAsync([.. nodes.Select(static (_, i) => i == Other ? 1 : 0)]);
            await maps[Other].SetAsync("other", 1);
            await maps[Other].RemoveAsync("done");
            await scenario(maps, PartitionAsync);

            async Task PartitionAsync(params int[] sides)
            {
                await world.DelayAsync(1);
                await world.PartitionAsync(nodes, sides);
            }
        });
    }
}
