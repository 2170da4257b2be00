namespace Mosaik.EndToEnd.Tests;

/// <summary>Five replica processes under load survive repeated kills of the leader, and a rolling restart.</summary>
[Collection("many processes")] // two cores can run only one such test at a time
[Slow]
public sealed class KilledLeaderTests
{
    private const int Replicas = 5;

    [Fact]
    public async Task Acknowledged_writes_survive_ten_leader_kills()
    {
        const int kills = 10;
        const int writes = 100;
        await using var group = await StartAsync("e2e-kill");
        for (var i = 1; i <= kills; i++)
        {
            await group.WaitForWritesAsync(writes);
            var (key, gap) = await group.KillLeaderAsync();
            Write($"leader {i} killed after {group.Acknowledged} writes: next commit after {gap.TotalMilliseconds:F0} ms");
            // The replacement has no state. It usually has the killed replica's identity, and every fifth time a new one.
            await group.StartAsync(i % 5 == 0 ? null : key);
            await group.WaitForAllVotersAsync();
        }

        await VerifyAndStopAsync(group, writes);
    }

    [Fact]
    public async Task Nothing_is_lost_when_all_are_restarted_one_after_the_other()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows has no SIGTERM.");
        const int writes = 100;
        await using var group = await StartAsync("e2e-rolling");
        await group.WaitForWritesAsync(writes);
        await group.RestartAllAsync();
        await VerifyAndStopAsync(group, writes);
        Write($"{group.Acknowledged} writes, longest time without a commit {group.LongestGap.TotalMilliseconds:F0} ms");
    }

    private static async Task<GroupProcesses> StartAsync(string name)
    {
        var group = new GroupProcesses($"{name}-{Guid.NewGuid()}", Replicas);
        for (var i = 0; i < Replicas; i++)
            await group.StartAsync();
        await group.WaitForAllVotersAsync();
        return group;
    }

    private static async Task VerifyAndStopAsync(GroupProcesses group, int writes)
    {
        await group.WaitForWritesAsync(writes);
        Assert.Empty(await group.StopAndCheckAsync());
        Write($"{group.Acknowledged} writes and {group.Reads} strong reads are in one order");

        // Every client reads after each write. Without reads, the check would cover only the order of the writes.
        Assert.InRange(group.Reads, group.Acknowledged / 2, int.MaxValue);
        Assert.All(await group.LeaveAsync(), static code => Assert.Equal(0, code));
    }

    private static void Write(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);
}
