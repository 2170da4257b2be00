using Mosaik.Quic.Turns;

namespace Mosaik.Quic.Tests.Turns;

public sealed class ArrivalPaceTests
{
    [Fact]
    public void Datagrams_are_waited_for_awake_while_they_come_thick()
    {
        var pace = new AdaptivePolling(default);
        Assert.Equal(default, pace.PollTime);
        var needed = 0;
        for (; pace.PollTime == default; needed++)
            pace.OnArrived(1, TimeSpan.FromMicroseconds(20));
        Assert.InRange(needed, 20, 100);

        // Polling continues for bursts at the same average rate, and after a short pause.
        for (var i = 0; i < 100; i++)
            pace.OnArrived(5, TimeSpan.FromMicroseconds(100));
        pace.OnArrived(1, TimeSpan.FromMicroseconds(150));
        Assert.NotEqual(default, pace.PollTime);
        pace.OnArrived(1, TimeSpan.FromMilliseconds(1));
        Assert.Equal(default, pace.PollTime);
    }

    [Fact]
    public void Who_receives_ten_thousand_per_second_sleeps()
    {
        var pace = new AdaptivePolling(default);
        for (var i = 0; i < 1000; i++)
            pace.OnArrived(1, TimeSpan.FromMicroseconds(100));
        Assert.Equal(default, pace.PollTime);
    }

    [Fact]
    public void Who_wants_to_stay_awake_longer_does_so_at_any_pace()
    {
        var wanted = TimeSpan.FromMilliseconds(2);
        var pace = new AdaptivePolling(wanted);
        Assert.Equal(wanted, pace.PollTime);
        for (var i = 0; i < 1000; i++)
            pace.OnArrived(1, TimeSpan.FromMicroseconds(5));
        Assert.Equal(wanted, pace.PollTime);
    }
}
