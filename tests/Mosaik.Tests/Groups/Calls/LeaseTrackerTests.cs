using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Calls;

public sealed class LeaseTrackerTests
{
    private const ulong Holder = 1, Observer = 2;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(10);

    [Theory]
    [InlineData(0), InlineData(3), InlineData(60)]
    public void The_holder_gives_up_before_others_propose_the_expiration_however_late_the_renewal_is_applied(int delaySeconds)
    {
        var (holder, observer) = (new LeaseTracker(Holder, Duration), new LeaseTracker(Observer, TimeSpan.FromSeconds(1)));
        var (sent, applied) = (TimeSpan.FromSeconds(100), TimeSpan.FromSeconds(100 + delaySeconds));
        holder.OnRenewed(Holder, sent, Duration, applied);
        observer.OnRenewed(Holder, sent, Duration, applied);
        Assert.Equal((101, 105, 108), (holder.RenewAt.TotalSeconds, holder.FreshUntil.TotalSeconds, holder.ValidUntil.TotalSeconds));
        Assert.Equal(applied + Duration, observer.NextExpiration);
        Assert.Empty(observer.GetExpired(applied + Duration - TimeSpan.FromTicks(1)));
        Assert.Equal([(Holder, sent)], observer.GetExpired(applied + Duration));
        Assert.True(observer.ValidUntil < TimeSpan.Zero);
    }

    [Fact]
    public void Only_a_new_renewal_extends_a_lease()
    {
        var observer = new LeaseTracker(Observer, Duration);
        observer.OnRenewed(Holder, TimeSpan.FromHours(5), Duration, TimeSpan.Zero);
        observer.OnRenewed(Holder, TimeSpan.FromHours(5), Duration, TimeSpan.FromSeconds(4));
        Assert.Equal(Duration, observer.NextExpiration);
        observer.OnRenewed(Holder, TimeSpan.FromHours(6), TimeSpan.MaxValue, TimeSpan.Zero);
        Assert.Equal(TimeSpan.FromDays(1), observer.NextExpiration);
        observer.Remove(Holder);
        Assert.Equal(TimeSpan.MaxValue, observer.NextExpiration);
    }
}
