using Mosaik.Quic.Driver;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>How often an endpoint changes its timer. A change to an earlier time wakes the timer's thread.</summary>
public sealed class TurnTimerTests
{
    [Theory]
    [InlineData(500, 2000, 2000)]
    [InlineData(1, 1, 41)]
    public void The_timer_follows_each_acknowledgement_only_on_an_idle_connection(int millisecondsPerPacket, int leastChanges, int mostChanges)
    {
        using var clock = new CountingTimer();
        using var timer = new EventLoopTimer(clock, static () => { });
        for (var packet = 0; packet < 1000; packet++)
        {
            var now = TimeSpan.FromMilliseconds(packet * millisecondsPerPacket);
            timer.Arm(now, now + TimeSpan.FromMilliseconds(100)); // the probe timeout
            timer.Arm(now, now + TimeSpan.FromSeconds(5)); // the keep-alive
        }

        Assert.InRange(clock.Changes, leastChanges, mostChanges);
    }

    private sealed class CountingTimer : TimeProvider, ITimer
    {
        public int Changes { get; private set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => this;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Changes++;
            return true;
        }

        public void Dispose()
        {
            // It holds no resource.
        }

        public ValueTask DisposeAsync() => default;
    }
}
