using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Testing;
using Mosaik.Tests.Jobs;

namespace Mosaik.Tests.Groups;

/// <summary>A node whose <see cref="NetworkOptions.Role"/> is Learner uses all data without a vote, a voter count or a disk.</summary>
public sealed class LearnerNodeTests
{
    [Theory, InlineData(1), InlineData(3), InlineData(5)]
    public void A_learner_that_starts_first_writes_to_everything_and_never_votes(int voterCount)
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var learner = await world.StartAsync("exchange", new() { Role = GroupRole.Learner });
            var write = Open(learner);
            await world.DelayAsync(TimeSpan.FromSeconds(10));
            for (var i = 0; i < voterCount; i++)
                Open(await world.StartAsync("exchange", new() { Replicas = voterCount }));
            await world.DelayAsync(TimeSpan.FromSeconds(10));
            await write();
            await world.DelayAsync(TimeSpan.FromSeconds(10));
            Assert.True(learner.CheckReadiness().IsReady);
            var groups = learner.Groups.Drivers.Select(static group => group.Status.Current.Core);
            Assert.Equal(Enumerable.Repeat((false, voterCount), 4), groups.Select(static group => (group.CanVote, group.Voters.Count)));
        });

        static Func<Task> Open(Network node)
        {
            var (map, table, queue) = (node.Collections.Map<int, int>("map"), node.Collections.Table<int, int>("table"), node.Jobs.WorkQueue<string>("trades"));
            var book = node.Groups.Join(GroupKey.FromGroupName("book"), new TypedPublisher());
            return async () =>
            {
                await map.SetAsync(1, 1);
                await table.TransactAsync(t => t.Enqueue(queue, "0"));
                await book.ExecuteAsync("1");
            };
        }
    }

    [Fact]
    public void Only_a_learner_that_meets_other_nodes_needs_no_voter_count_and_no_directory()
    {
        var options = new NetworkOptions { Key = new string('k', 32), Peers = ["127.0.0.1:7001"] };
        var group = new GroupOptions { Safety = Safety.Majority(3) };
        Assert.Throws<MosaikConfigurationException>(() => ClusterRequirements.Apply(options).Policy.PrepareGroup?.Invoke(group));
        Assert.Same(group, ClusterRequirements.Apply(options with { Role = GroupRole.Learner }).Policy.PrepareGroup?.Invoke(group));
        Assert.Equal(GroupRole.Voter, ClusterRequirements.Apply(new() { Role = GroupRole.Learner, Replicas = 1 }).Role);
        Assert.Throws<MosaikConfigurationException>(new NetworkOptions { Role = GroupRole.Client }.Validate);
    }
}
