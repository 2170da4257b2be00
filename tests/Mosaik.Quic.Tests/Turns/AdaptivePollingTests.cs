using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Tests.Turns;

public sealed class AdaptivePollingTests
{
    [Fact]
    public void Busy_polling_is_used_while_the_arrival_rate_is_high()
    {
        var polling = new AdaptivePolling(default);
        Assert.Equal(default, polling.PollTime);
        var needed = 0;
        for (; polling.PollTime == default; needed++)
            polling.OnDatagramsReceived(1, TimeSpan.FromMicroseconds(20));
        Assert.InRange(needed, 20, 100);

        // Polling continues for bursts at the same average rate, and after a short pause.
        for (var i = 0; i < 100; i++)
            polling.OnDatagramsReceived(5, TimeSpan.FromMicroseconds(100));
        polling.OnDatagramsReceived(1, TimeSpan.FromMicroseconds(150));
        Assert.NotEqual(default, polling.PollTime);
        polling.OnDatagramsReceived(1, TimeSpan.FromMilliseconds(1));
        Assert.Equal(default, polling.PollTime);
    }

    [Fact]
    public void Ten_thousand_datagrams_per_second_do_not_enable_polling()
    {
        var polling = new AdaptivePolling(default);
        for (var i = 0; i < 1000; i++)
            polling.OnDatagramsReceived(1, TimeSpan.FromMicroseconds(100));
        Assert.Equal(default, polling.PollTime);
    }

    [Fact]
    public void A_longer_configured_poll_time_applies_at_any_rate()
    {
        var wanted = TimeSpan.FromMilliseconds(2);
        var polling = new AdaptivePolling(wanted);
        Assert.Equal(wanted, polling.PollTime);
        for (var i = 0; i < 1000; i++)
            polling.OnDatagramsReceived(1, TimeSpan.FromMicroseconds(5));
        Assert.Equal(wanted, polling.PollTime);
    }
}
