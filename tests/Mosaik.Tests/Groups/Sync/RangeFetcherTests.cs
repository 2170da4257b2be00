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
    public void Ranges_are_delivered_in_order_regardless_of_arrival_order()
    {
        _ranges.Restart(1, 31);
        for (ulong i = 0; i < 3; i++)
            _ranges.AddRequest(Peers[i], 1 + (10 * i), 11 + (10 * i), default);
        Assert.False(_ranges.TryFindGap(out _, out _));
        Arrive(Peers[2], 31);
        Arrive(Peers[1], 21);
        Assert.False(_ranges.TryDequeue(out _));
        Arrive(Peers[0], 11);
        List<ulong> taken = [];
        while (_ranges.TryDequeue(out var range))
        {
            taken.Add(range.Start);
            _ranges.Advance(range.End);
        }

        Assert.Equal([1UL, 11, 21], taken);
        Assert.Equal((31UL, 0), (_ranges.NextPosition, _ranges.Count));
    }

    [Fact]
    public void The_remainder_of_a_short_response_becomes_a_gap()
    {
        _ranges.Restart(0, 30);
        _ranges.AddRequest(Peers[0], 0, 10, default);
        _ranges.AddRequest(Peers[1], 10, 20, default);
        Arrive(Peers[0], 4);
        Assert.True(_ranges.TryFindGap(out var start, out var end));
        Assert.Equal((4UL, 10UL), (start, end));
        Assert.True(_ranges.TryDequeue(out var first));
        _ranges.Advance(first.End);
        _ranges.AddRequest(Peers[2], 4, 10, default);
        Assert.True(_ranges.TryFindGap(out start, out end));
        Assert.Equal((20UL, 30UL), (start, end));
    }

    [Fact]
    public void An_unresponsive_source_times_out_and_backs_off()
    {
        _ranges.Restart(0, 100);
        var now = TimeSpan.Zero;
        foreach (var backoff in new[] { 5, 10, 20, 30, 30 })
        {
            _ranges.AddRequest(Peers[1], 0, 10, now);
            Assert.Equal(now + Limits.Timeout, _ranges.GetNextDeadline(now));
            Assert.Empty(_ranges.GetTimedOutSources(now + Limits.Timeout - TimeSpan.FromTicks(1)));
            now += Limits.Timeout;
            Assert.Equal([Peers[1]], _ranges.GetTimedOutSources(now));
            _ranges.GetOrAddSource(Peers[1]).OnTimeout(now);
            _ranges.DropInFlight(Peers[1]);
            Assert.Equal(now + TimeSpan.FromSeconds(backoff), _ranges.GetNextDeadline(now));
            now = _ranges.GetNextDeadline(now);
        }
    }

    [Fact]
    public void A_response_restarts_the_timeout_of_the_next_request()
    {
        _ranges.Restart(0, 100);
        _ranges.AddRequest(Peers[0], 0, 10, default);
        _ranges.AddRequest(Peers[0], 10, 20, default);
        var now = TimeSpan.FromSeconds(4);
        Arrive(Peers[0], 10);
        _ranges.GetOrAddSource(Peers[0]).OnResponse(10, 10, 100, now, now);
        Assert.Equal(now + Limits.Timeout, _ranges.GetNextDeadline(now));
        _ranges.DropTimedOut(Peers[0], TimeSpan.FromSeconds(5));
        Assert.Equal(1, _ranges.CountInFlight(Peers[0]));
    }

    [Fact]
    public void Every_range_is_delivered_once_under_random_requests_and_drops() =>
        Gen.Select(Gen.Int[0, 2], Gen.Int[0, 3], Gen.ULong[1, 12]).Array[1, 200].ForAll(steps =>
        {
            var parts = new RangeFetcher<string>(Limits);
            parts.Restart(5, 105);
            var next = 5UL;
            foreach (var (peer, kind, length) in steps.Concat(Enumerable.Range(0, 600).Select(i => (i % 3, 1 + (i % 2), 12UL))))
            {
                if (kind < 2 && parts.TryFindGap(out var start, out var end))
                    parts.AddRequest(Peers[peer], start, Math.Min(end, start + length), default);
                else if (kind == 3)
                    parts.DropInFlight(Peers[peer]);
                else if (parts.FindInFlight(Peers[peer], static _ => true) is { } open)
                    open.Complete("", Math.Min(open.End, open.Start + length));
                while (parts.TryDequeue(out var range))
                {
                    Assert.Equal(next, range.Start);
                    parts.Advance(next = range.End);
                }
            }

            Assert.Equal(105UL, next);
        });

    private void Arrive(PeerId source, ulong end)
    {
        var range = _ranges.FindInFlight(source, static _ => true);
        Assert.NotNull(range);
        range.Complete("", end);
    }
}
