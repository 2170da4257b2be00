using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Tests.Turns;

/// <summary>Tests the receive thread's batching and inlining policy. Times are in microseconds.</summary>
public sealed class ArrivalPolicyTests
{
    [Theory]
    [InlineData(1, 0, true)]
    [InlineData(159, 49, true)]
    [InlineData(160, 0, false)]
    [InlineData(1, 50, false)]
    public void A_drain_ends_after_many_datagrams_or_some_time(int datagrams, int elapsed, bool continues) =>
        Assert.Equal(continues, ReceiveSchedulingPolicy.ShouldKeepDraining(datagrams, TimeSpan.FromMicroseconds(elapsed)));

    [Theory]
    // A fast reader leaves the cooldown unchanged.
    [InlineData(0, 100, 0)]
    [InlineData(500, 100, 500)]
    // A slow reader adds twenty times its run time to the remaining cooldown.
    [InlineData(-900, 101, 2020)]
    [InlineData(500, 1000, 20_500)]
    // The run time is capped, because a blocked receive thread is replaced.
    [InlineData(0, 3_000_000, 200_000)]
    public void Slow_readers_cause_a_cooldown(int cooldown, int run, int expected) => Assert.Equal(
        TimeSpan.FromMicroseconds(expected),
        ReceiveSchedulingPolicy.ComputeCooldown(TimeSpan.FromMicroseconds(cooldown), TimeSpan.FromMicroseconds(run)));

    [Theory]
    [InlineData(5000, 0)]
    [InlineData(6000, 120_000)]
    public void A_built_in_step_may_run_for_one_watchdog_interval(int run, int expected) => Assert.Equal(
        TimeSpan.FromMicroseconds(expected), ReceiveSchedulingPolicy.ComputeCooldown(TimeSpan.Zero, TimeSpan.FromMicroseconds(run), isBuiltInStep: true));

    [Fact]
    public void One_slow_reader_is_tolerated_and_two_disable_inlining()
    {
        var longest = TimeSpan.FromSeconds(1);
        var once = ReceiveSchedulingPolicy.ComputeCooldown(TimeSpan.Zero, longest);
        Assert.True(ReceiveSchedulingPolicy.AllowsInlining(once));
        Assert.False(ReceiveSchedulingPolicy.AllowsInlining(ReceiveSchedulingPolicy.ComputeCooldown(once, longest)));
    }
}
