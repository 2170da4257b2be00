using Mosaik.Bench.Overload;

namespace Mosaik.Tests.Quotas;

/// <summary>Writes that arrive faster than the links can carry them keep the group at its capacity, and wait in bounded memory.</summary>
[Slow]
public sealed class FixedRateOverloadTests
{
    [Theory, InlineData("Database writes"), InlineData("Group commands"), InlineData("Enqueuing")]
    public void The_capacity_succeeds_and_the_rest_is_refused(string workload)
    {
        var result = FixedRate.Measure(workload, 5 * FixedRate.Capacity, warmUpSeconds: 20, seconds: 20);
        TestContext.Current.TestOutputHelper?.WriteLine($"{workload}: {result}");
        Assert.True(result is { Succeeded: >= 0.9 * FixedRate.Capacity, Refused: > 3 * FixedRate.Capacity, Failed: 0 }, $"{result}");
        Assert.InRange(result.MaxPending, 1, 5000); // 9,600 without a bound
    }
}
