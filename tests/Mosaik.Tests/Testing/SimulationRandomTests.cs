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

    [Theory]
    [InlineData(0, 0x2d06800538d394c2), InlineData(3, 0xa9088dda485b481c), InlineData(7, 0x8e8291ad89127e2e)]
    [InlineData(13, 0x67f77075aba7f824), InlineData(64, 0x287eb1fa9e4be2c1), InlineData(128, 0x67425a03650261bf)]
    [InlineData(129, 0xc664bf3311c6abc4), InlineData(200, 0x746cd0025327bf5b), InlineData(240, 0x64556dc6b462a6cf)]
    public void Hashes_like_the_reference(int length, ulong expected)
    {
        // Computed with System.IO.Hashing.XxHash3 over bytes i * 7 + 3.
        var data = Enumerable.Range(0, length).Select(i => (byte)((i * 7) + 3)).ToArray();
        Assert.Equal(expected, XxHash3.Hash(data));
    }
}
