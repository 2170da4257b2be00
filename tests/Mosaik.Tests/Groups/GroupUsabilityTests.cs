using Microsoft.Extensions.Time.Testing;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>Common pitfalls for new users of the group API.</summary>
public sealed class GroupUsabilityTests : IDisposable
{
    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_restarted_replica_does_not_answer_from_its_empty_state() => _world.Run(async () =>
    {
        var (nodes, groups) = await _world.ClusterAsync(2);
        await groups[0].ExecuteAsync(GroupWorld.Increment(5));
        await groups[1].DisposeAsync();
        var again = GroupWorld.Join(nodes[1]);
        Assert.False(again.IsOnline);
        var answer = await _world.WithinAsync(again.QueryAsync(default), 10);
        Assert.Equal((5L, 1UL), (answer.Result, answer.Position.Value));
    });

    [Fact]
    public void A_query_before_coming_online_fails_unless_AnswersBeforeOnline_is_set() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var waiting = GroupWorld.Join(nodes[0], options: GroupOptions.Replicas(3));
        var error = await Assert.ThrowsAsync<GroupQueryOfflineException<Unit>>(
            () => _world.WithinAsync(waiting.QueryAsync(default), 10));
        Assert.Equal((OfflineReason.NotYetOnline, true), (error.Reason, error.IsSafeToRepeat));
        Assert.Contains("When.Online()", error.Message, StringComparison.Ordinal);
        var ended = waiting.QueryAsync(default).AsTask();
        await waiting.DisposeAsync();
        await Assert.ThrowsAsync<GroupTerminatedException>(() => ended);

        var eager = GroupWorld.Join(nodes[1], options: GroupOptions.Replicas(3) with { AnswersBeforeOnline = true });
        Assert.Equal(0L, (await _world.WithinAsync(eager.QueryAsync(default), 0.1)).Result);
    });

    [Fact]
    public void A_Majority_member_is_a_voter_by_default() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        var groups = nodes.Select(n => GroupWorld.Join(n, options: new GroupOptions { Safety = Safety.Majority(3) })).ToArray();
        await _world.DiscoverAsync(nodes);
        foreach (var group in groups)
            await _world.WithinAsync(group.When.RosterComplete().WaitAsync(), 30);
        Assert.All(groups, g => Assert.Equal((GroupRole.Voter, 3), (g.Role, g.Voters.Count)));
    });

    [Fact]
    public void Online_is_level_triggered_and_CameOnline_is_edge_triggered() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var group = GroupWorld.Join(node, options: GroupOptions.Replicas(1));
        var came = group.When.CameOnline();
        Assert.False(came.IsMet);
        await _world.WithinAsync(came.WaitAsync(), GroupWorld.ElectionWait);
        await _world.WithinAsync(group.When.Online().WaitAsync(), 0.01);
        await _world.WithinAsync(group.When.Online().WaitAsync(), 0.01);
        await _world.WithinAsync(group.When.CameOnline().WaitAsync(), 0.01);
        Assert.False(came.IsMet);
        await Assert.ThrowsAsync<TimeoutException>(() => _world.WithinAsync(came.WaitAsync(), 5));
    });

    [Theory]
    [InlineData(OfflineOutcome.NotSubmitted, true)]
    [InlineData(OfflineOutcome.Lost, true)]
    [InlineData(OfflineOutcome.Unknown, false)]
    public void Only_commands_that_were_not_executed_are_safe_to_retry(OfflineOutcome outcome, bool isSafe)
    {
        var error = new GroupOfflineException<int>("g", [1], outcome, OfflineReason.LeadershipLost, null);
        Assert.Equal((true, isSafe), (error.IsTransient, error.IsSafeToRepeat));
    }

    [Fact]
    public void A_group_key_round_trips_as_text_and_cannot_be_empty()
    {
        var key = GroupKey.Generate();
        var text = key.ToSecretText();
        Assert.Equal(64, text.Length);
        Assert.Equal(key, GroupKey.Parse(text));
        Assert.Equal(key, GroupKey.Parse($" {text.ToUpperInvariant()}\n"));
        Assert.Equal(key, GroupKey.FromSecret(text));
        Assert.False(GroupKey.TryParse(null, out _));
        var error = Assert.Throws<FormatException>(() => GroupKey.Parse("correct horse"));
        Assert.DoesNotContain("horse", error.Message, StringComparison.Ordinal);
        Assert.Throws<FormatException>(() => GroupKey.Parse(text[1..] + "g"));
        Assert.Equal("secret", Assert.Throws<ArgumentException>(() => GroupKey.FromSecret("")).ParamName);
    }

    [Fact]
    public void Commands_that_block_are_named_in_the_log()
    {
        var (time, log) = (new FakeTimeProvider(), new ListLogger());
        using var watch = new ApplyWatchdog(time, log.CreateLogger("groups"), default);
        watch.Begin(typeof(CounterCommand.Increment), 3);
        time.Advance(TimeSpan.FromSeconds(3));
        watch.End();
        watch.Begin(typeof(CounterCommand.Decrement), 7);
        time.Advance(TimeSpan.FromSeconds(4));
        Assert.Empty(log.Lines);
        time.Advance(TimeSpan.FromSeconds(4));
        Assert.Contains("running for 00:00:05 on a Decrement (7 commands", Assert.Single(log.Lines).Text, StringComparison.Ordinal);
        watch.End();
        time.Advance(TimeSpan.FromMinutes(1));
        watch.IsBuiltIn = true;
        watch.Begin(typeof(CounterCommand.Increment), 1);
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal([4044, 4489], log.Lines.Select(static line => line.Id));
    }
}
