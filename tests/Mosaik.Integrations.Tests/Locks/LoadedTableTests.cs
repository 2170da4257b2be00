using Mosaik.DistributedLock.Protocol;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>A lagging lock holder loads the lock table from a snapshot.</summary>
public sealed class LoadedTableTests
{
    [Theory, InlineData(100, false), InlineData(200, true)]
    public void A_lock_that_was_granted_again_in_the_meantime_is_lost(long grantedAt, bool isLost)
    {
        var (holder, lease) = (new LockSessionCore(1, TimeSpan.FromSeconds(10)), TimeSpan.FromSeconds(10));
        var (own, others) = (new LockTableCore(holder), new LockTableCore(new LockSessionCore(2, lease)));
        var claim = holder.Open("a", canWait: true, this);
        var command = Assert.Single(holder.TakeCommands());
        own.Apply(command, nowMicroseconds: 100);
        holder.Advance();
        Assert.Equal(ClaimPhase.Held, claim.Phase);

        others.Apply(command, grantedAt);
        own.Load([.. others.Save()]);
        Assert.Equal(isLost, holder.Events.Contains((claim, ClaimEvent.Lost)));
    }
}
