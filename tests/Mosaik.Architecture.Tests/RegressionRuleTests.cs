using Mosaik.Workloads.Comparing;

namespace Mosaik.Architecture.Tests;

/// <summary>The rules by which <c>eng/compat workloads</c> reports a regression.</summary>
public sealed class RegressionRuleTests
{
    [Theory]
    [InlineData("Successes", 490, false), InlineData("Successes", 489, true), InlineData("Successes", 900, false)]
    [InlineData("Median", 758, false), InlineData("Median", 759, true), InlineData("P99", 758, false), InlineData("P99", 759, true)]
    public void The_limits_are_two_percent_and_half_the_latency_plus_two_round_trips(string metric, double after, bool isWorse) =>
        Assert.Equal(isWorse, RegressionRule.IsWorse(Enum.Parse<Metric>(metric), new(500, after), roundTripMs: 4));

    [Theory, InlineData(19_400, false), InlineData(19_401, true), InlineData(0, false)]
    public void A_recovery_may_take_two_seconds_longer_than_the_limit_of_a_latency(double after, bool isWorse) =>
        Assert.Equal(isWorse, RegressionRule.IsWorse(Metric.Recovery, new(10_000, after), roundTripMs: 1200));

    [Fact]
    public void Slow_calls_that_the_release_failed_are_no_regression() =>
        Assert.Equal(new Figures(2, 3), RegressionRule.Measure(Metric.P99, new([1, 2], null, "shed"), new([1, 3, 900], "all", null)));

    [Theory]
    [InlineData("-", false), InlineData("w--", false), InlineData("wwww-w-", false), InlineData("wwwwww", true), InlineData("w-wwwww", true)]
    public void A_regression_must_show_on_further_network_seeds(string runs, bool isConfirmed) =>
        Assert.Equal(isConfirmed ? new Figures(10, 50) : null, RegressionRule.Confirm(Metric.Median, 1, seed => new(10, runs[seed] == 'w' ? 50 : 10)));

    [Theory]
    [InlineData("--", "--", false), InlineData("----------", "-w-w-w-w--", false), InlineData("----------", "-w-w-w-w-w", true), InlineData("---------w", "wwwwwwwwww", false)]
    public void Half_of_the_recoveries_must_be_worse_than_the_slowest_of_the_release(string before, string after, bool isConfirmed) => Assert.Equal(
        isConfirmed ? new Figures(1000, 9000) : null,
        RegressionRule.Confirm(Metric.Recovery, 1, seed => new(before[seed] == 'w' ? 9000 : 1000, after[seed] == 'w' ? 9000 : 1000)));

    [Fact]
    public void A_known_regression_has_both_figures() =>
        Assert.Equal(new Figures(1.5, 9), KnownRegressions.Parse(["# comment", "", " abc  7\tcalls-1 p99 1.5 9 | A reason\r"])["abc 7 calls-1 p99"]);

    [Theory]
    [InlineData("abc 7 calls-1 p99 1 9"), InlineData("abc 7 calls-1 p99 1 9 |"), InlineData("abc 7 calls-1 p99 9 | why"), InlineData("abc 7 calls-1 p99 1 9,5 | why")]
    [InlineData("abc 7 calls-1 p99 1 NaN | why"), InlineData("abc 7 calls-1 results 1 9 | why"), InlineData("abc 7 calls-1 p99 1 9 | why\nabc 7 calls-1 p99 1 8 | why")]
    public void An_incomplete_or_repeated_entry_is_rejected(string text) => Assert.Throws<FormatException>(() => KnownRegressions.Parse(text.Split('\n')));
}
