using System.Globalization;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

public sealed class CronScheduleTests : IDisposable
{
    private static readonly long NewYear = new DateTimeOffset(2027, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds(); // a Friday

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("0 0 6 ? * MON", "Mon 01-04 06:00")]
    [InlineData("0 0 6 ? * MON *", "Mon 01-04 06:00")]
    [InlineData("0 15 10 ? * FRIL", "Fri 01-29 10:15")]
    [InlineData("0 15 10 ? * FRI#3", "Fri 01-15 10:15")]
    [InlineData("0 0/5 * * * ?", "Fri 01-01 00:05")]
    [InlineData("0 0 6 ? * */2", "Sat 01-02 06:00")]
    [InlineData("0 0 6 ? * 1-7", "Fri 01-01 06:00")]
    [InlineData("0 0 6 ? * 0,3", "Sun 01-03 06:00")]
    [InlineData("0 0 6 * * 2", "Tue 01-05 06:00")]
    [InlineData("0 6 ? * 2", "Tue 01-05 06:00")]
    [InlineData("0 6 * * mon-fri\r", "Fri 01-01 06:00")]
    [InlineData("0 0 L * *", "Sun 01-31 00:00")]
    [InlineData("@daily", "Sat 01-02 00:00")]
    public void An_unambiguous_expression_runs_when_its_author_meant(string cron, string next) =>
        Assert.Equal(next, FormatNextRun(CronSchedule.Parse(cron, TimeZoneInfo.Utc)));

    [Theory]
    [InlineData("0 0 6 ? * 2", "Quartz numbers Sunday as 1")]
    [InlineData("0 0 6 ? * 2 *", "Quartz numbers Sunday as 1")]
    [InlineData("0 0 6 ? * 7", "Quartz numbers Sunday as 1")]
    [InlineData("0 0 6 ? * 2-6", "Quartz numbers Sunday as 1")]
    [InlineData("0 15 10 ? * 6L", "FRIL")]
    [InlineData("0 15 10 ? * 6#3", "FRI#3")]
    [InlineData("0 0 6 ? * MON#2,4", "Quartz numbers Sunday as 1")]
    [InlineData("0 12 * * ? *", "EventBridge")]
    [InlineData("15 10 * * ? *", "only the first five fields")]
    [InlineData("cron(15 10 * * ? *)", "without cron( )")]
    [InlineData("0 18 ? * 2 *", "EventBridge numbers Sunday as 1")]
    [InlineData("0 18 ? * MON-FRI *", "EventBridge")]
    [InlineData("CRON_TZ=Europe/Berlin 0 6 * * *", "separate argument")]
    [InlineData("0 0 6 ? * 1-5", "MON-FRI here, and SUN-THU in Quartz")]
    [InlineData("0 0 6 ? * 2,7", "TUE,SUN here, and MON,SAT in Quartz")]
    [InlineData("0 0 31 2 *", "@manual")]
    public void An_expression_of_another_dialect_is_rejected_with_the_fix(string cron, string fix) => _world.Run(async () =>
    {
        var queue = (await _world.StartAsync("cron", new NetworkOptions { Replicas = 1 })).Jobs.WorkQueue<int>("jobs");
        var error = await Assert.ThrowsAsync<ArgumentException>(async () => await queue.SetScheduleAsync("report", cron, 0));
        Assert.Contains(fix, error.Message, StringComparison.Ordinal);
    });

    // Replicas of different releases must agree on the occurrences of a stored schedule.
    [Theory]
    [InlineData("0 0 6 ? * 2", "Tue 01-05 06:00")]
    [InlineData("15 10 * * ? *", "Fri 01-01 00:10")]
    public void A_stored_expression_keeps_its_meaning(string cron, string next) => Assert.Equal(
        next, FormatNextRun(Assert.IsType<CronSchedule>(CronSchedule.FromRule(new(cron, "UTC", MissedRuns.RunOnce, OverlappingRuns.Wait)))));

    private static string FormatNextRun(CronSchedule schedule) =>
        schedule.ToLocalTime(schedule.FindNextOccurrence(NewYear)).ToString("ddd MM-dd HH:mm", CultureInfo.InvariantCulture);
}
