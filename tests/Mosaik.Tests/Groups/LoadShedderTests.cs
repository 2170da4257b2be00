using Mosaik.Groups.Protocol.Calls;
using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Tests.Groups;

public sealed class LoadShedderTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly LoadShedder _shedder = new();
    private TimeSpan _now = Second;

    private bool IsShedding => _shedder.MustRefuse(backlog: 1_000_000, _now);

    [Fact]
    public void Lasting_waste_limits_the_backlog_to_half_of_the_patience()
    {
        Execute(perSecond: 100, seconds: 1, isWasted: true);
        Assert.False(IsShedding);
        Execute(perSecond: 100, seconds: 0.6, isWasted: true);
        Assert.False(_shedder.MustRefuse(backlog: 45, _now));
        Assert.True(_shedder.MustRefuse(backlog: 55, _now));
        _now += 1.1 * Second;
        Assert.False(IsShedding);
    }

    [Fact]
    public void Patient_calls_at_the_start_of_each_round_do_not_hide_the_waste()
    {
        Execute(perSecond: 100, seconds: 0.5, isWasted: true);
        Execute(perSecond: 100, seconds: 0.95, isWasted: false);
        Execute(perSecond: 100, seconds: 0.4, isWasted: true);
        Assert.True(IsShedding);
    }

    [Fact]
    public void Refusals_alone_do_not_prolong_the_overload_forever()
    {
        Execute(perSecond: 100, seconds: 1.6, isWasted: true);
        var start = _now;
        while (IsShedding)
            Execute(perSecond: 100, seconds: 0.5, isWasted: false);
        Assert.InRange((_now - start).TotalSeconds, 70, 76);
    }

    [Fact]
    public void Shedding_that_only_lowers_the_rate_ends()
    {
        Execute(perSecond: 1000, seconds: 1.6, isWasted: true);
        var start = _now;
        while (IsShedding && _now < 60 * Second)
            Execute(perSecond: 50, seconds: 0.1, isWasted: true);
        Assert.InRange((_now - start).TotalSeconds, 1, 10);
    }

    [Fact]
    public void Shedding_continues_while_other_nodes_use_the_capacity()
    {
        Execute(perSecond: 1000, seconds: 1.6, isWasted: true);
        while (_now < 20 * Second)
        {
            Assert.True(IsShedding);
            Execute(perSecond: 50, seconds: 0.1, isWasted: true, foreignCommits: 19);
        }
    }

    [Fact]
    public void Admitting_and_recording_a_write_allocates_nothing()
    {
        Execute(perSecond: 100, seconds: 2, isWasted: false);
        _ = IsShedding;
        var before = GC.GetAllocatedBytesForCurrentThread();
        Execute(perSecond: 100, seconds: 10, isWasted: false);
        _ = IsShedding;
        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
    }

    [Fact]
    public void A_session_skips_canceled_requests_before_they_are_measured()
    {
        List<Request> failed = [];
        var session = new SessionCore<Request>((request, _) => failed.Add(request));
        Request[] requests = [new(isCanceled: true), new(isCanceled: true), new(isCanceled: false)];
        Array.ForEach(requests, request => session.Add(request));
        Assert.Same(requests[2], session.SkipCanceled());
        Assert.Equal(requests[..2], failed);
    }

    // Each call has taken a second.
    private void Execute(int perSecond, double seconds, bool isWasted, int foreignCommits = 0)
    {
        for (var i = 0; i < perSecond * seconds; i++)
        {
            _now += Second / perSecond;
            _shedder.CommitIndex += 1 + foreignCommits;
            _shedder.OnExecuted(count: 1, _now - Second, isWasted ? Second : null, _now);
        }
    }

    private sealed class Request(bool isCanceled) : SessionRequest
    {
        public override bool IsCompleted => false;

        public override bool IsCanceled => isCanceled;
    }
}
