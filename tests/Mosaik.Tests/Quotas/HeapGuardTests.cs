using Mosaik.Quotas.Protocol;

namespace Mosaik.Tests.Quotas;

public sealed class HeapGuardTests
{
    private const long MiB = 1 << 20;

    /// <summary>The process allocates 1,000 MiB of garbage, which is either young or survives until a full collection.</summary>
    [Theory]
    [InlineData(384, 240, false, 1)]
    [InlineData(384, 240, true, 20)]
    [InlineData(384, 330, false, 1)]
    [InlineData(384, 330, true, 36)]
    [InlineData(16_384, 10_000, true, 0)]
    public void The_heap_stays_below_its_limit_with_few_full_collections(long limit, long live, bool isGarbageOld, int maxFullCollections)
    {
        var guard = new HeapGuardCore(limit * MiB);
        var (size, committed, fullCollections) = (live, live, 0);
        for (var i = 0; i < 1000; i++)
        {
            committed = Math.Max(committed, ++size);
            if (guard.OnPolled(size * MiB) && guard.OnYoungCollected((size = isGarbageOld ? size : live) * MiB, committed * MiB))
            {
                guard.OnFullyCollected((committed = size = live) * MiB);
                fullCollections++;
            }

            Assert.InRange(committed, live, limit - 20);
        }

        Assert.InRange(fullCollections, 0, maxFullCollections);
    }

    [Theory]
    [InlineData(64)]
    [InlineData(128)]
    [InlineData(384)]
    [InlineData(16_384)]
    public void The_guard_runs_before_the_data_reaches_half_of_the_default_quota(long limit) =>
        Assert.True(HeapGuardCore.IsNeeded(limit * MiB, QuotaRules.GetDefaultMemoryQuota(limit * MiB) / 2, heapSize: 0, isRunning: false));

    [Theory]
    [InlineData(280, true, true)]
    [InlineData(40, true, false)]
    [InlineData(280, false, false)] // the application has filled the heap by itself
    public void The_guard_continues_until_removed_data_has_been_collected(long heapSize, bool isRunning, bool expected) =>
        Assert.Equal(expected, HeapGuardCore.IsNeeded(384 * MiB, dataBytes: 0, heapSize * MiB, isRunning));

    [Fact]
    public void Free_memory_that_stays_committed_causes_a_full_collection()
    {
        var guard = new HeapGuardCore(384 * MiB);
        guard.OnFullyCollected(270 * MiB);
        Assert.False(guard.OnYoungCollected(272 * MiB, 310 * MiB));
        Assert.True(guard.OnYoungCollected(272 * MiB, 378 * MiB));
    }
}
