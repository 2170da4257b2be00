using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The measurements from which the placement is decided.</summary>
public sealed class LatencySurveyTests
{
    private static readonly LatencyReport Report = new(Reluctance: 2, HasSteppedDown: true, TimeSpan.FromMicroseconds(3), TimeSpan.FromMicroseconds(4));

    [Fact]
    public void A_report_may_be_longer_but_not_truncated_or_out_of_range()
    {
        byte[] body = [2, 1, 3, 4];
        Assert.Equal(Report, LatencyReport.Read([.. body, 9]));
        Assert.All(Enumerable.Range(0, body.Length), length => Assert.Null(LatencyReport.Read(body.AsSpan(0, length))));
        Assert.Null(LatencyReport.Read([2, 1, 3, 0xff, 0xff, 0xff, 0x7f]));
    }

    [Fact]
    public void A_report_of_a_cut_link_must_be_complete()
    {
        var peer = SecretKey.FromText("witnessed").PeerId;
        byte[] body = [2, 1, 3, 4, 1, .. peer.AsSpan(), 7];
        Assert.Equal(Report with { Witness = (peer, 7) }, LatencyReport.Read([.. body, 9]));
        Assert.All(Enumerable.Range(5, body.Length - 5), length => Assert.Null(LatencyReport.Read(body.AsSpan(0, length))));
    }

    [Fact]
    public void One_late_answer_is_ignored_but_silence_is_not()
    {
        var latency = new PeerLatency();
        foreach (var (sentAt, answeredAt) in ((int, int)[])[(0, 1), (1000, 1300)])
        {
            Assert.True(latency.TryStartProbe(Milliseconds(sentAt)));
            latency.OnReport(Report, Milliseconds(answeredAt));
        }

        Assert.Equal(Milliseconds(1) + Report.FlushLatency, latency.GetAckLatency(Milliseconds(2000)));
        Assert.True(latency.TryStartProbe(Milliseconds(2000)));
        Assert.False(latency.TryStartProbe(Milliseconds(3000)));
        Assert.Equal(Milliseconds(2000) + Report.FlushLatency, latency.GetAckLatency(Milliseconds(4000)));
    }

    [Theory, InlineData(2, 1, 0), InlineData(3, 1, 50), InlineData(3, 30, 0)]
    public void A_disk_is_slow_if_most_recent_flushes_are(int slowFlushes, int secondsLater, int expectedMilliseconds)
    {
        var timer = new FlushTimer();
        for (var i = 1; i <= slowFlushes; i++)
        {
            var index = new LogIndex((ulong)i);
            timer.Update(index, index.Previous, Milliseconds(100 * i));
            timer.Update(index, index, Milliseconds((100 * i) + 50));
        }

        Assert.Equal(Milliseconds(expectedMilliseconds), timer.GetLatency(TimeSpan.FromSeconds(secondsLater)));
    }

    private static TimeSpan Milliseconds(int count) => TimeSpan.FromMilliseconds(count);
}
