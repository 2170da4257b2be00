using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Tests.Congestion;

public sealed class HyStartTests
{
    private static TimeSpan Ms(double ms) => TimeSpan.FromMilliseconds(ms);

    [Theory]
    [InlineData(10, 13.9, false)]
    [InlineData(10, 14, true)]      // at least 4 ms
    [InlineData(80, 89.9, false)]
    [InlineData(80, 90, true)]      // an eighth
    [InlineData(400, 415.9, false)]
    [InlineData(400, 416, true)]    // at most 16 ms
    public void A_rise_in_min_rtt_enters_conservative_slow_start(double before, double after, bool isConservative)
    {
        var start = new HyStart();
        Round(start, before);
        Round(start, after, HyStart.MinSamplesPerRound - 1);
        Assert.False(start.IsConservative);
        start.OnSample(Ms(after + 100));
        Assert.Equal(isConservative, start.IsConservative);
        Assert.Equal(isConservative ? 300 : 1200, start.GetWindowIncrease(1200));
        Assert.False(start.IsComplete);
    }

    [Fact]
    public void Five_conservative_rounds_end_slow_start_and_a_lower_rtt_resumes_it()
    {
        var start = new HyStart();
        Round(start, 10);
        Round(start, 20);
        for (var i = 1; i < HyStart.ConservativeRounds; i++)
            Round(start, 20);
        Assert.False(start.IsComplete);
        Round(start, 19);       // it was jitter
        Assert.False(start.IsConservative);
        Round(start, 30);
        for (var i = 0; i < HyStart.ConservativeRounds; i++)
        {
            Assert.False(start.IsComplete);
            Round(start, 30);
        }
        Assert.True(start.IsComplete);
    }

    private static void Round(HyStart start, double ms, int samples = HyStart.MinSamplesPerRound)
    {
        start.OnRound();
        for (var i = 0; i < samples; i++)
            start.OnSample(Ms(ms + (i % 3)));
    }
}
