using System.Globalization;

namespace Mosaik.Tests.Readiness;

/// <summary>Measures the recovery times that docs/operations/healing.md states.</summary>
public sealed class HealingTimeTests
{
    private const int Runs = 6;

    private static readonly Dictionary<string, Func<HealingScenario, Task>> Failures = new(StringComparer.Ordinal)
    {
        ["The leader shuts down gracefully"] = static s => s.FailLeaderAsync(s.Stop),
        ["The leader's process is killed"] = static s => s.FailLeaderAsync(s.Kill),
        ["The leader loses power"] = static s => s.FailLeaderAsync(s.PowerOff),
        ["A network partition cuts off the leader"] = static s => s.FailLeaderAsync(s.Isolate),
        ["A partition heals after one to two minutes"] = static s => s.HealPartitionAsync(),
        ["The leader's zone fails"] = static s => s.FailZoneAsync(),
        ["A follower fails and stays away"] = static s => s.LoseFollowerAsync(),
        ["All voters lose power, and restart with their disks"] = static s => s.RestartAllAsync(),
        ["A follower crashes, and restarts with an empty volume"] = static s => s.ReplaceVolumeAsync(),
        ["The leader's disk becomes slow"] = static s => s.SlowDownLeaderAsync(),
        ["A function's handler is killed"] = static s => s.FailHandlerAsync(s.Kill),
        ["A function's handler loses power"] = static s => s.FailHandlerAsync(s.PowerOff),
        ["A worker is killed during a job"] = static s => s.KillWorkerAsync(),
        ["A node loses power while it runs a cache's value factory"] = static s => s.FailFactoryAsync(),
    };

    public static TheoryData<string> Names => [.. Failures.Keys];

    [Theory, Slow, MemberData(nameof(Names))]
    public void The_slowest_run_takes_between_half_and_all_of_the_stated_time(string failure)
    {
        var seconds = new double[Runs];
        for (var run = 0; run < Runs; run++)
        {
            using var scenario = new HealingScenario(run);
            seconds[run] = scenario.Measure(Failures[failure]).TotalSeconds;
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{failure}: {string.Join(", ", seconds)} s");
        Assert.InRange(seconds.Max(), ReadStatedTimes()[failure] / 2, ReadStatedTimes()[failure]);
    }

    [Fact]
    public void Every_stated_time_is_measured() => Assert.Equal(Failures.Keys.Order(StringComparer.Ordinal), ReadStatedTimes().Keys.Order(StringComparer.Ordinal));

    private static Dictionary<string, double> ReadStatedTimes() => File.ReadLines(Repository.PathOf("docs", "operations", "healing.md"))
        .Where(static line => line.EndsWith(" s |", StringComparison.Ordinal)).Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
        .ToDictionary(static cells => cells[1], static cells => double.Parse(cells[^2].Split(' ')[0], CultureInfo.InvariantCulture), StringComparer.Ordinal);
}
