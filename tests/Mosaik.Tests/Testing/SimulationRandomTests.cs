using Mosaik.Testing;

namespace Mosaik.Tests.Testing;

/// <summary>The random sequences must never change, because tests and reports record seeds.</summary>
public sealed class SimulationRandomTests
{
    [Fact]
    public void Draws_the_published_sequence()
    {
        // SplitMix64 of seed 0 (Vigna's reference) gives the state; xoshiro256** then this output, as the reference
        // implementations print it. A change here invalidates every recorded seed.
        var random = new SimulationRandom(0);
        Assert.Equal(
            [0x99ec5f36cb75f2b4ul, 0xbf6e1f784956452aul, 0x1a5f849d4933e6e0ul, 0x6aa594f1262d2d2cul, 0xbba5ad4a1f842e59ul],
            new[]
            {
                random.NextUInt64(), random.NextUInt64(), random.NextUInt64(), random.NextUInt64(), random.NextUInt64(),
            });
    }

    [Fact]
    public void Named_streams_are_independent_of_each_other_and_of_draws()
    {
        var seed = new SimulationRandom(7);
        var net = seed.Stream("net").NextUInt64();
        seed.NextUInt64();
        Assert.Equal(net, seed.Stream("net").NextUInt64());
        Assert.NotEqual(net, seed.Stream("clock").NextUInt64());
        Assert.NotEqual(net, new SimulationRandom(8).Stream("net").NextUInt64());
        Assert.NotEqual(seed.Stream("node/1").NextUInt64(), seed.Stream("node/2").NextUInt64());
    }

    [Fact]
    public void Fills_any_length()
    {
        for (var length = 0; length < 40; length++)
        {
            var bytes = new byte[length];
            new SimulationRandom(3).Fill(bytes);
            var again = new byte[length];
            new SimulationRandom(3).Fill(again);
            Assert.Equal(bytes, again);
            if (length > 8)
                Assert.NotEqual(0, bytes[^1] | bytes[^2] | bytes[^3]);
        }
    }
}
