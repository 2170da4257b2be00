using Mosaik.DistributedLock.Protocol;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>Drives the lock table and one session command by command, for cases that full nodes rarely reach.</summary>
public sealed class LockCoreTests
{
    private const ulong Self = 1, Other = 2;

    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    private readonly LockSessionCore _session = new(Self, Lease);
    private readonly LockTableCore _table;

    public LockCoreTests() => _table = new LockTableCore(_session, capacity: 3);

    [Fact]
    public void A_lease_expiry_that_follows_a_newer_renewal_is_ignored()
    {
        _table.Apply(new(LockVerb.Acquire, Other, TimeSpan.FromHours(5), Lease, 1, "job"), 0);
        Assert.Equal(Lease, _session.NextCommandAt);
        _session.Now = Lease;
        var expire = Assert.Single(_session.TakeCommands());
        _table.Apply(new(LockVerb.Renew, Other, TimeSpan.FromHours(6), Lease), 0);
        _table.Apply(expire, 0);
        Assert.Equal((1, 2 * Lease), (_table.Count, _session.NextCommandAt));
        _session.Now = 2 * Lease;
        Send();
        Assert.Equal((0, TimeSpan.MaxValue), (_table.Count, _session.NextCommandAt));
    }

    [Fact]
    public void A_request_that_comes_after_its_release_is_released_again()
    {
        var claim = _session.Open("job", canWait: true, this);
        var late = Assert.Single(_session.TakeCommands());
        _session.Close(claim);
        Send();
        _table.Apply(late, 0);
        Assert.Equal(1, _table.Count);
        Assert.Equal([ClaimEvent.Released], Send().Distinct());
        Assert.Equal((0, 0), (_table.Count, _session.Count));
    }

    [Fact]
    public void A_stalled_holder_loses_its_lock_despite_a_renewal_and_blocks_others_until_it_releases()
    {
        var claim = _session.Open("job", canWait: true, this);
        Assert.Equal([ClaimEvent.Held], Send());
        _session.Now = Lease * 0.8;
        Assert.Equal([ClaimEvent.Lost], Send());
        Assert.Equal(1, _table.Count);
        _session.Close(claim);
        Send();
        Assert.Equal(0, _table.Count);
    }

    [Fact]
    public void A_grant_on_an_old_lease_is_reported_only_after_a_renewal()
    {
        _session.Open("job", canWait: true, this);
        var commands = _session.TakeCommands();
        _session.Now = Lease * 0.7;
        Assert.Empty(Apply(commands));
        Assert.Equal([ClaimEvent.Held], Send());
    }

    [Fact]
    public void Loading_a_snapshot_reports_lost_and_granted_locks_and_keeps_the_queue_order()
    {
        var lost = _session.Open("lost", canWait: true, this);
        Send();
        var granted = _session.Open("granted", canWait: true, this);
        var ahead = new LockTableCore(new LockSessionCore(Other, Lease));
        ahead.Apply(Assert.Single(_session.TakeCommands()), 500);
        ahead.Apply(new(LockVerb.Acquire, 9, default, Lease, 1, "granted"), 0);
        ahead.Apply(new(LockVerb.Acquire, 8, default, Lease, 1, "granted"), 0);
        _table.Load([.. ahead.Save()]);
        _session.Advance();
        Assert.Equal([(lost, ClaimEvent.Lost), (granted, ClaimEvent.Held)], _session.Events);
        Assert.Equal(501, granted.FencingToken);
        _session.Close(granted);
        Send();
        Assert.Equal((502, 0), (_table.GetRequests(9).Single().Token, _table.GetRequests(8).Single().Token));
    }

    [Fact]
    public void A_full_table_rejects_further_locks()
    {
        for (var i = 0; i < 4; i++)
            _session.Open($"{i}", canWait: true, this);
        Assert.Equal([ClaimEvent.TableFull, ClaimEvent.Held, ClaimEvent.Held, ClaimEvent.Held], Send());
    }

    private List<ClaimEvent> Send() => Apply(_session.TakeCommands());

    private List<ClaimEvent> Apply(List<LockCommand> commands)
    {
        commands.ForEach(command => _table.Apply(command, 0));
        _session.Advance();
        List<ClaimEvent> news = [.. _session.Events.Select(static item => item.Event)];
        _session.Events.Clear();
        return news;
    }
}
