using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Tests.Streams;

public sealed class BlockPoolTests
{
    private const int Size = 4096, BurstSize = 100;

    private readonly BlockPool _pool = new();

    [Fact]
    public void The_blocks_of_a_past_burst_are_released()
    {
        var burst = Use(BurstSize);
        for (var i = 0; i < BlockPool.RentsPerTrim; i++)
            Use(2);
        Assert.Equal(2, Use(BurstSize).Intersect(burst).Count());
        Assert.Equal(0, _pool.RentedCount);
    }

    [Fact]
    public void The_blocks_of_a_recurring_burst_are_kept()
    {
        var burst = Use(BurstSize);
        for (var round = 0; round < 10; round++)
        {
            for (var i = 0; i < BlockPool.RentsPerTrim / 2; i++)
                Use(1);
            Assert.Empty(Use(BurstSize).Except(burst));
        }
    }

    private byte[][] Use(int count)
    {
        byte[][] blocks = [.. Enumerable.Range(0, count).Select(_ => _pool.Rent(Size))];
        Array.ForEach(blocks, _pool.Return);
        return blocks;
    }
}
