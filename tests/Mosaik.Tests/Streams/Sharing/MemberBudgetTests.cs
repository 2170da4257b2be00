using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A member's memory budget, and what it sends to a producer of release 0.3.</summary>
public sealed class MemberBudgetTests
{
    private readonly MemberCore<int> _core = new(new MemberLimits(HasKey: true, Concurrency: 1, Window: 100, BudgetBytes: 1000, MaxAttempts: 0, TimeSpan.FromSeconds(1)), 0);

    [Fact]
    public void The_producers_share_one_budget()
    {
        var links = Enumerable.Range(0, 5).Select(_ => Open(acceptsReports: true)).ToList();
        Assert.All(links, link => Assert.Equal("020000000064000000", TakeFrame(link)));
        Receive(links[0], slot: 0, bytes: 1000);
        _core.Advance(isNodeReady: true);
        Assert.All(links, link => Assert.Equal("020000000001000000", TakeFrame(link)));
    }

    [Fact]
    public void A_producer_of_release_0_3_is_not_read_while_the_budget_is_used_up_and_gets_only_acknowledgements()
    {
        var (busy, idle) = (Open(acceptsReports: false), Open(acceptsReports: false));
        Receive(busy, slot: 7, bytes: 1000);
        Assert.Equal((false, true), (_core.HasRoomFor(busy), _core.HasRoomFor(idle)));

        Assert.True(_core.TryStartWorker());
        var item = _core.Take()!; // a message is ready
        _core.Finish(item, _core.OnAttemptFailed(item));
        _core.Advance(isNodeReady: true);
        Assert.Null(TakeFrame(busy));
        _core.Now = TimeSpan.FromSeconds(1);
        _core.Advance(isNodeReady: true);
        _core.Finish(_core.Take()!, MessageOutcome.Finished); // the retry is due
        Assert.Equal(("0007000000", true), (TakeFrame(busy), _core.HasRoomFor(busy)));
    }

    private MemberCore<int>.Link Open(bool acceptsReports)
    {
        var link = new MemberCore<int>.Link(default, new MemberLease(isWatched: false, TimeSpan.Zero)) { AcceptsReports = acceptsReports };
        _core.Open(link);
        return link;
    }

    private void Receive(MemberCore<int>.Link link, uint slot, int bytes) => Assert.True(_core.TryReceive(new(link, slot, key: 1, value: 0, bytes), outcome: null));

    private string? TakeFrame(MemberCore<int>.Link link) => _core.TakeFrame(link) is { } frame ? Convert.ToHexStringLower(frame) : null;
}
