using Mosaik.Groups.Protocol;

namespace Mosaik.Tests.Groups;

/// <summary>The rehearsal reaches the code that it is meant to compile.</summary>
public sealed class RehearsalTests
{
    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_write_survives_the_replacement_of_the_leader(bool isMajority)
    {
        for (ulong seed = 0; seed < 50; seed++)
            Assert.True(Rehearsal.Play(isMajority, new SeededRandom(seed)), $"seed {seed}");
    }
}
