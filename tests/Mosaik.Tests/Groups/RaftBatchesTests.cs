using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Tests.Groups;

/// <summary>The batches that hold the effects of a turn until they are executed.</summary>
public sealed class RaftBatchesTests
{
    private readonly RaftEffectsPool _batches = new();

    [Fact]
    public void A_deferred_batch_keeps_its_own_status_and_events()
    {
        _batches.Current.Events.Add(new RaftEvent.ElectionStarted(Term.One));
        var held = _batches.Complete(new RaftStatus { Term = Term.One });
        _batches.Current.TerminationReason = "later";
        var next = _batches.Complete(new RaftStatus { Term = Term.One.Next });

        Assert.Equal((Term.One, 1, null), (held.Status.Term, held.Events.Count, held.TerminationReason));
        Assert.Equal((Term.One.Next, 0, "later"), (next.Status.Term, next.Events.Count, next.TerminationReason));
    }

    [Fact]
    public void Returned_batches_are_cleared_and_reused()
    {
        _batches.Current.Events.Add(new RaftEvent.ElectionStarted(Term.One));
        var first = _batches.Complete(default);
        _batches.Return(first);
        var second = _batches.Complete(default);
        Assert.Same(first, _batches.Current);
        Assert.Empty(first.Events);
        _batches.Return(second);
        _batches.Complete(default);
        Assert.Same(second, _batches.Current);
    }
}
