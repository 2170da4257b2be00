using Mosaik.Groups.Protocol;

namespace Mosaik.Tests.Groups;

/// <summary>The Raft warm-up runs the code paths that it is meant to JIT-compile.</summary>
public sealed class RaftWarmupTests
{
    [Theory]
    [InlineData(false), InlineData(true)]
    public void Two_members_lead_and_both_commit(bool isMajority)
    {
        for (ulong seed = 0; seed < 50; seed++)
            Assert.True(RaftWarmup.Run(isMajority, new SeededRandom(seed)), $"seed {seed}");
    }
}
