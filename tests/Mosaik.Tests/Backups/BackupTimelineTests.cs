using Mosaik.Backups.Protocol;

namespace Mosaik.Tests.Backups;

/// <summary>Each number is the time of one log object in seconds. Repeated numbers are what earlier releases store after a clock jump.</summary>
public sealed class BackupTimelineTests
{
    [Theory]
    [InlineData(new[] { 100, 101, 3700, 3701 }, 200, 2, false)] // an idle hour
    [InlineData(new[] { 100, 3701, 102, 103, 104 }, 103, 4, true)] // the clock was ahead
    [InlineData(new[] { 100, 3701, 102, 103, 104 }, 101, 1, true)]
    [InlineData(new[] { 100, 3701, 102, 103, 104 }, 4000, 5, false)]
    [InlineData(new[] { 99, 100, 3701, 102 }, 99, 1, false)]
    [InlineData(new[] { 100, 101, 102, 3, 4, 105 }, 101, 2, true)] // the clock was behind
    [InlineData(new[] { 100, 101, 102, 3, 4, 105, 106 }, 105, 6, false)]
    [InlineData(new[] { 100, 3701, 3702, 3702, 3702, 3702 }, 200, 1, true)]
    [InlineData(new[] { 99, 100, 3701, 3702, 3702, 3702, 3702 }, 99, 1, false)]
    [InlineData(new[] { 100, 100, 100, 100, 105 }, 101, 4, true)]
    [InlineData(new[] { 100, 100, 100, 100 }, 101, 4, true)]
    public void A_time_is_found_among_wrong_timestamps(int[] times, int requested, int restoredCount, bool isSuspect)
    {
        var logs = CreateLogs(times);
        var timeline = new BackupTimeline([], logs, requested * 1000L);
        Assert.Equal(logs[..restoredCount], logs.FindAll(log => timeline.Includes(log.LastIndex, log.FirstTime)));
        Assert.Equal(isSuspect, timeline.FindWarning() is not null);
    }

    [Fact]
    public void A_time_before_writes_that_a_new_leader_has_dated_is_suspect()
    {
        var logs = CreateLogs([100, 160]);
        Assert.Contains("failover", new BackupTimeline([], [logs[0], logs[1] with { IsLinked = false }], 130_000).FindWarning(), StringComparison.Ordinal);
    }

    [Theory, InlineData(2), InlineData(1)]
    public void Such_writes_are_also_suspect_after_a_snapshot_or_another_failover_and_if_they_overlap(ulong firstIndex)
    {
        var logs = CreateLogs([100, 160]).ConvertAll(static log => log with { IsLinked = false });
        var (late, snapshot) = (logs[1] with { FirstIndex = firstIndex }, new SnapshotName(new EpochName("group", 1, "history"), Index: 1, Time: 100_000, Nonce: 0));
        const string Interval = "between 1970-01-01T00:01:40.000Z and 1970-01-01T00:02:40.000Z";
        Assert.Contains(Interval, new BackupTimeline([snapshot], [late], 130_000).FindWarning(), StringComparison.Ordinal);
        Assert.Contains(Interval, new BackupTimeline([], [logs[0], late], 130_000).FindWarning(), StringComparison.Ordinal);
        Assert.Null(new BackupTimeline([], [logs[0], late], 160_000).FindWarning());
    }

    [Fact]
    public void A_merge_hides_neither_a_jump_nor_a_stall_nor_a_gap_nor_a_snapshot()
    {
        var logs = CreateLogs([10, 11, 1, 2, 2, 3, 4, 5, 6, 7, 8, 301, 302]);
        logs.RemoveAt(6);
        Assert.All(MergeRules.Split(logs, snapshotIndexes: [9], new BackupLimits()), static sequence => Assert.Equal(2, sequence.Count));
    }

    [Theory, InlineData(105, 105), InlineData(111, 110), InlineData(5, 110)]
    public void A_snapshot_that_is_dated_after_the_next_entry_is_used_from_that_entry(int nextTime, int startTime)
    {
        var first = new SnapshotName(new EpochName("group", 1, "history"), Index: 1, Time: 100_000, Nonce: 0);
        var second = first with { Index = 2, Time = 110_000 };
        var index = new BackupIndex("group", [first.ManifestName, second.ManifestName]);
        Assert.Equal(startTime * 1000L, index.GetStartTime(second, CreateLogs([100, 101, nextTime])));
    }

    private static List<LogObjectName> CreateLogs(int[] times) =>
        [.. times.Select(static (time, i) => new LogObjectName((ulong)i + 1, (ulong)i + 1, time * 1000L, time * 1000L, IsLinked: true, Bytes: 1))];
}
