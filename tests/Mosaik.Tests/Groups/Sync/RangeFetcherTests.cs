using CsCheck;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Sync;

/// <summary>Tracking of missing and requested ranges, and their delivery in order.</summary>
public sealed class RangeFetcherTests
{
    private static readonly PeerId[] Peers = [.. Enumerable.Range(0, 3).Select(i => SecretKey.FromText($"{i}").PeerId).Order()];
    private static readonly FetchLimits Limits = new(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(30), 4, 1000);

    private readonly RangeFetcher<string> _ranges = new(Limits);

    [Fact]
    public void Parts_come_out_in_order_whatever_the_order_they_arrive_in()
    {
        _ranges.Begin(1, 31);
        for (ulong i = 0; i < 3; i++)
            _ranges.AddRequest(Peers[i], 1 + (10 * i), 11 + (10 * i), default);
        Assert.False(_ranges.TryFindGap(out _, out _));
        Arrive(Peers[2], 31);
        Arrive(Peers[1], 21);
        Assert.False(_ranges.TryTake(out _));
        Arrive(Peers[0], 11);
        List<ulong> taken = [];
        while (_ranges.TryTake(out var range))
        {
            taken.Add(range.Start);
            _ranges.Advance(range.End);
        }

        Assert.Equal([1UL, 11, 21], taken);
        Assert.Equal((31UL, 0), (_ranges.Next, _ranges.Count));
    }

    [Fact]
    public void What_a_short_answer_leaves_out_is_missing_again()
    {
        _ranges.Begin(0, 30);
        _ranges.AddRequest(Peers[0], 0, 10, default);
        _ranges.AddRequest(Peers[1], 10, 20, default);
        Arrive(Peers[0], 4);
        Assert.True(_ranges.TryFindGap(out var start, out var end));
        Assert.Equal((4UL, 10UL), (start, end));
        Assert.True(_ranges.TryTake(out var first));
        _ranges.Advance(first.End);
        _ranges.AddRequest(Peers[2], 4, 10, default);
        Assert.True(_ranges.TryFindGap(out start, out end));
        Assert.Equal((20UL, 30UL), (start, end));
    }

    [Fact]
    public void Who_does_not_answer_is_late_and_rests_ever_longer()
    {
        _ranges.Begin(0, 100);
        var now = TimeSpan.Zero;
        foreach (var rest in new[] { 5, 10, 20, 30, 30 })
        {
            _ranges.AddRequest(Peers[1], 0, 10, now);
            Assert.Equal(now + Limits.Timeout, _ranges.NextDeadline(now));
            Assert.Empty(_ranges.LateSources(now + Limits.Timeout - TimeSpan.FromTicks(1)));
            now += Limits.Timeout;
            Assert.Equal([Peers[1]], _ranges.LateSources(now));
            _ranges.SourceOf(Peers[1]).Fail(now);
            _ranges.DropOpen(Peers[1]);
            Assert.Equal(now + TimeSpan.FromSeconds(rest), _ranges.NextDeadline(now));
            now = _ranges.NextDeadline(now);
        }
    }

    [Fact]
    public void An_answer_gives_the_next_one_its_time()
    {
        _ranges.Begin(0, 100);
        _ranges.AddRequest(Peers[0], 0, 10, default);
        _ranges.AddRequest(Peers[0], 10, 20, default);
        var now = TimeSpan.FromSeconds(4);
        Arrive(Peers[0], 10);
        _ranges.SourceOf(Peers[0]).Succeed(10, 10, 100, now, now);
        Assert.Equal(now + Limits.Timeout, _ranges.NextDeadline(now));
        _ranges.DropLate(Peers[0], TimeSpan.FromSeconds(5));
        Assert.Equal(1, _ranges.OpenOf(Peers[0]));
    }

    [Fact]
    public void Whatever_is_asked_arrives_or_is_dropped_everything_comes_out_once() =>
        Gen.Select(Gen.Int[0, 2], Gen.Int[0, 3], Gen.ULong[1, 12]).Array[1, 200].ForAll(steps =>
        {
            var parts = new RangeFetcher<string>(Limits);
            parts.Begin(5, 105);
            var next = 5UL;
            foreach (var (peer, kind, length) in steps.Concat(Enumerable.Range(0, 600).Select(i => (i % 3, 1 + (i % 2), 12UL))))
            {
                if (kind < 2 && parts.TryFindGap(out var start, out var end))
                    parts.AddRequest(Peers[peer], start, Math.Min(end, start + length), default);
                else if (kind == 3)
                    parts.DropOpen(Peers[peer]);
                else if (parts.FindOpen(Peers[peer], static _ => true) is { } open)
                    open.Arrive("", Math.Min(open.End, open.Start + length));
                while (parts.TryTake(out var range))
                {
                    Assert.Equal(next, range.Start);
                    parts.Advance(next = range.End);
                }
            }

            Assert.Equal(105UL, next);
        });

    private void Arrive(PeerId source, ulong end)
    {
        var range = _ranges.FindOpen(source, static _ => true);
        Assert.NotNull(range);
        range.Arrive("", end);
    }
}
