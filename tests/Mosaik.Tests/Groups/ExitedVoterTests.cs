using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups;

/// <summary>Tests how groups of complete nodes react to the failure detector, in virtual time.</summary>
public sealed class ExitedVoterTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();
    private readonly List<(Network Node, Group<int, Unit, long> Group)> _members = [];

    public void Dispose()
    {
        _world.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public void A_group_without_disks_survives_the_kill_and_restart_of_each_process() => _world.Run(async () =>
    {
        await StartAsync(3);
        for (var i = 0; i < 6; i++)
        {
            _world.Kill(_members[0].Node);
            _members.RemoveAt(0);
            await StartAsync(1);
            await _members[^1].Group.ExecuteOnceAsync(1);
            Assert.Equal(i + 1, (await _members[^1].Group.QueryAsync(default)).Result);
            await _world.DelayAsync(TimeSpan.FromSeconds(2));
        }
    });

    [Theory]
    [InlineData("follower", 0, 2), InlineData("leader", 0, 2)]
    [InlineData("silent", 34, 38), InlineData("disk", 30, 33), InlineData("infinite", 60, 61)]
    public void Only_an_exited_voter_without_a_disk_is_replaced_immediately(string victim, double minSeconds, double maxSeconds) => _world.Run(async () =>
    {
        await StartAsync(4, hasDisk: victim == "disk", victim == "infinite" ? Timeout.InfiniteTimeSpan : null);
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        var (node, _) = _members.First(member => member.Group.Role == GroupRole.Voter && member.Group.IsLeader == (victim == "leader"));
        var observer = _members.First(member => member.Node != node).Group;
        if (victim == "silent")
            _world.Crash(node);
        else
            _world.Kill(node);

        var seconds = 0.0;
        for (; seconds < 60 && observer.Voters.Any(voter => voter.PeerId == node.Local.Id); seconds += 0.25)
            await _world.DelayAsync(TimeSpan.FromSeconds(0.25));
        Assert.InRange(seconds, minSeconds, maxSeconds);
        Assert.Equal(3, observer.Voters.Count);
    });

    [Fact]
    public void False_reports_of_closed_ports_move_no_vote_even_if_silence_follows() => _world.Run(async () =>
    {
        await StartAsync(4);
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        var leader = _members.Single(static member => member.Group.IsLeader);
        var follower = _members.First(static member => member.Group is { Role: GroupRole.Voter, IsLeader: false });
        var voters = leader.Group.Voters;
        for (var i = 0; i < 30; i++)
        {
            _world.ReportClosedPort(leader.Node, follower.Node);
            await _world.DelayAsync(TimeSpan.FromMilliseconds(110));
        }

        _world.Crash(follower.Node);
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(voters, leader.Group.Voters);
    });

    private async Task StartAsync(int count, bool hasDisk = false, TimeSpan? replacementDelay = null)
    {
        var options = new GroupOptions { RepeatableCalls = true, VoterReplacementDelay = replacementDelay ?? TimeSpan.FromSeconds(30) };
        for (var i = 0; i < count; i++)
        {
            var directory = hasDisk ? Path.Combine(_directory.FullName, $"{_members.Count}") : null;
            var node = await _world.StartAsync("house", new NetworkOptions { Replicas = 3, DataDirectory = directory });
            _members.Add((node, node.Groups.Join(GroupKey.FromGroupName("counter"), static () => new Counter(), options)));
        }

        foreach (var (_, group) in _members)
            await group.When.Online();
    }

    private sealed class Counter : IStateMachine<int, Unit, long>, ISnapshotable<long>
    {
        public long State { get; set; }

        public UniqueId Signature => UniqueId.From("counter v1");

        public void Apply(int command, in ApplyContext context) => State += command;

        public long Query(Unit query) => State;
    }
}
