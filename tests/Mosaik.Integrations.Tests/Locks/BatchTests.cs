using Mosaik.DistributedLock.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>What a session sends for callers that are refused or give up.</summary>
public sealed class BatchTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    private readonly LockSessionCore _session = new(1, Lease);
    private readonly LockTableCore _table;

    public BatchTests() => _table = new LockTableCore(_session);

    [Theory, InlineData(true), InlineData(false)]
    public void An_attempt_is_refused_without_a_ticket_but_never_by_a_stale_table(bool wasReleased)
    {
        var ticket = AccessRequest.Create(AccessKind.Permit, "a", 1);
        _table.Apply(new LockCommand(LockVerb.Acquire, 2, default, Lease, 1, ticket.GetLockName(2, 1)), 0);
        var claim = _session.Open("", canWait: false, this, ticket);
        var barrier = Assert.Single(_session.TakeCommands());
        Assert.Equal(LockVerb.Renew, barrier.Verb);
        if (wasReleased)
            _table.Apply(new LockCommand(LockVerb.Release, 2, default, Lease, 1), 0);
        _table.Apply(barrier, 0);
        Commit();
        Assert.Equal((claim, wasReleased ? ClaimEvent.Held : ClaimEvent.Unavailable), Assert.Single(_session.Events));
        Assert.Equal(wasReleased, claim.WasSent);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_new_caller_overtakes_only_after_a_wasted_grant(bool isWasted)
    {
        _table.Apply(new LockCommand(LockVerb.Acquire, 2, default, Lease, 1, "a"), 0);
        var (first, second) = (_session.Open("a", canWait: true, this), _session.Open("a", canWait: true, this));
        Commit();
        _session.Close(first);
        var third = _session.Open("a", canWait: true, this);
        if (!isWasted)
            Commit();
        _table.Apply(new LockCommand(LockVerb.Release, 2, default, Lease, 1), 0);
        Commit();
        Assert.Equal([(first, ClaimEvent.Released), (isWasted ? third : second, ClaimEvent.Held)], _session.Events);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Callers_that_cancel_within_a_round_trip_do_not_keep_a_lock_from_other_replicas(bool isSemaphore)
    {
        var ticket = isSemaphore ? AccessRequest.Create(AccessKind.Permit, "a", 1) : null;
        _table.Apply(new LockCommand(LockVerb.Acquire, 2, default, Lease, 1, ticket?.GetLockName(2, 1) ?? "a"), 0);
        var first = _session.Open("a", canWait: true, this, ticket);
        Commit();
        _session.Close(first);
        _table.Apply(new LockCommand(LockVerb.Release, 2, default, Lease, 1), 0);
        for (var round = 0; round < 50; round++)
        {
            _session.Now += TimeSpan.FromMilliseconds(isSemaphore ? 10 : 100);
            var claim = _session.Open("a", canWait: true, this, ticket);
            var batch = _session.TakeCommands();
            _session.Close(claim);
            batch.ForEach(command => _table.Apply(command, 0));
        }

        Assert.DoesNotContain(_table.GetRequests(1), request => request.Number == first.RequestNumber);
    }

    [Fact]
    public void A_congested_lock_queues_few_waiters_per_batch_and_eventually_all()
    {
        _table.Apply(new LockCommand(LockVerb.Acquire, 2, default, Lease, 1, "a"), 0);
        var first = _session.Open("a", canWait: true, this);
        Commit();
        _session.Close(first);
        _table.Apply(new LockCommand(LockVerb.Release, 2, default, Lease, 1), 0);
        var waiters = Enumerable.Range(0, 60).Select(_ => _session.Open("a", canWait: true, this)).ToList();
        Commit();
        Assert.Equal([waiters[0], .. waiters[^5..]], waiters.Where(static claim => claim.WasSent));
        for (var oldest = 2; oldest <= 55; oldest++)
        {
            Commit();
            Assert.Equal([.. waiters[..oldest], .. waiters[^5..]], waiters.Where(static claim => claim.WasSent));
        }

        Assert.Equal(waiters.Count, _table.Count);
    }

    [Fact]
    public void A_snapshot_with_an_appended_field_is_rejected() =>
        Assert.Throws<PostcardDecodeException>(() => _table.Load([(byte[])[.. _table.Save().Single().Span, 0]]));

    private void Commit()
    {
        _session.TakeCommands().ForEach(command => _table.Apply(command, 0));
        _session.Advance();
    }
}
