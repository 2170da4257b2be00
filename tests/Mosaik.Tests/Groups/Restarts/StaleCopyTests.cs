using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A voter returns with an older copy of its data directory, such as a volume snapshot.</summary>
public sealed class StaleCopyTests : IDisposable
{
    private const int StaleCopyDiscarded = 4306;

    private readonly StoredWorld _stored = new();

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void A_copy_that_lacks_only_the_last_write_does_not_vote_and_copies_the_state(bool restartsLeader) => _stored.Run(async () =>
    {
        var (leader, victim, behind) = await StartAsync();
        await _stored.StopAsync(behind);
        await World.DelayAsync(5);

        // A voter reports its progress at most once per heartbeat, so the second write is in no report.
        await Open(leader).SetAsync(1, 1);
        await World.DelayAsync(0.02);
        var copy = _stored.Copy(victim.Disk!);
        await Open(leader).SetAsync(2, 2);
        await _stored.CutPowerAsync(victim);
        victim.Disk = copy;
        if (restartsLeader)
        {
            await _stored.StopAsync(leader);
            await _stored.StartAsync(leader);
            Open(leader);
        }

        await _stored.StartAsync(victim);
        Open(victim);
        await World.UntilAsync(() => HasDiscardedCopy(victim), 30, "the copy is detected");
        await _stored.StartAsync(behind);
        await AssertHealedAsync([leader, victim, behind], count: 3);
    });

    [Fact]
    public void An_old_copy_is_detected_after_all_voters_have_lost_their_power() => _stored.Run(async () =>
    {
        var (victim, second, third) = await StartAsync();
        Host[] hosts = [victim, second, third];
        var copy = _stored.Copy(victim.Disk!);
        await Open(victim).SetAsync(1, 1);
        await World.DelayAsync(3);
        await _stored.CutPowerAsync(hosts);
        victim.Disk = copy;
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        await AssertHealedAsync(hosts, count: 2);
        Assert.Equal([victim], hosts.Where(HasDiscardedCopy));
        Assert.Contains(victim.FolderOf(Open(victim).GroupId).ListFiles(), static name => name.Contains(".log.replaced-", StringComparison.Ordinal));
    });

    [Fact]
    public void A_voter_that_loses_its_power_after_a_write_is_no_stale_copy() => _stored.Run(async () =>
    {
        var (leader, victim, third) = await StartAsync();
        for (var key = 1; key <= 5; key++)
        {
            await Open(leader).SetAsync(key, key);
            await _stored.CutPowerAsync(victim);
            await _stored.StartAsync(victim);
            await AssertHealedAsync([leader, victim, third], count: key + 1);
        }

        Assert.False(HasDiscardedCopy(victim));
    });

    [Fact]
    public void A_state_machine_that_cannot_be_reset_rejects_the_copy_permanently() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var groups = Array.ConvertAll(hosts, Join);
        await _stored.UntilCompleteAsync(groups);
        var copy = _stored.Copy(hosts[0].Disk!);
        await groups[0].ExecuteAsync("first");
        await World.DelayAsync(3);
        await _stored.CutPowerAsync(hosts);
        hosts[0].Disk = copy;
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        groups = Array.ConvertAll(hosts, Join);
        Assert.Equal(StorageProblem.OldCopy, (await _stored.FailureAsync(groups[0])).Problem);
        await World.UntilAsync(() => groups[1].IsOnline, 30, "the others continue");
        await groups[1].ExecuteAsync("second");

        await _stored.StopAsync(hosts[0]);
        await _stored.CutPowerAsync(hosts[1..]);
        await _stored.StartAsync(hosts[0]);
        Assert.Equal(StorageProblem.OldCopy, (await _stored.FailureAsync(Join(hosts[0]))).Problem);

        static Group<string, Unit, string> Join(Host host) => host.Node.Groups.Join(StoredWorld.Key, new LastLine(), GroupOptions.Replicas(3));
    });

    private static Map<int, int> Open(Host host) => host.Node.Collections.Map<int, int>("keys", new() { Safety = Safety.Majority(3) });

    private static bool HasDiscardedCopy(Host host) => host.Log.Lines.Exists(static line => line.Id == StaleCopyDiscarded);

    private static RaftStatus GetStatus(Host host) => host.Node.Groups.Drivers[0].Status.Current.Core;

    /// <summary>Returns the leader first.</summary>
    private async Task<(Host, Host, Host)> StartAsync()
    {
        var hosts = await _stored.StartAsync(3);
        await Array.ConvertAll(hosts, Open)[0].SetAsync(0, 0);
        await World.DelayAsync(5);
        hosts = [.. hosts.OrderByDescending(static host => GetStatus(host).IsLeader)];
        return (hosts[0], hosts[1], hosts[2]);
    }

    private async Task AssertHealedAsync(Host[] hosts, int count)
    {
        var maps = Array.ConvertAll(hosts, Open);
        await World.UntilAsync(() => Array.TrueForAll(hosts, static host => GetStatus(host).IsVoterSetComplete), 60, "all replicas are voters");
        foreach (var map in maps)
        {
            await map.CatchUpAsync();
            Assert.Equal(Enumerable.Range(0, count), map.Select(static entry => entry.Key).Order());
        }
    }

    private sealed class LastLine : IStateMachine<string, Unit, string>
    {
        private string _line = "";

        public UniqueId Signature { get; } = UniqueId.From("last line");

        public void Apply(string command, in ApplyContext context) => _line = command;

        public string Query(Unit query) => _line;
    }
}
