using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>
/// Measures benchmark S9: the longest delay of a message at a fixed rate, at the members that run both before and after a change.
/// </summary>
/// <param name="name">The name of the side.</param>
/// <param name="change"><c>kill</c>, <c>freeze</c>, <c>join</c>, or <c>none</c> for the baseline of a join.</param>
internal sealed class PoolPauseSide(string name, string change) : PoolSide(name, "mosaik", "keyed", SharingWorkloads.Members)
{
    /// <summary>The <see cref="NodeStart.Variant"/> of a node that becomes a member only at its first measurement.</summary>
    public const string Newcomer = "newcomer";

    private const int MaxJoinWindows = 10;

    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(0.5);

    // A random time prevents the failures from synchronizing with the failure detector's probes.
    private static TimeSpan TimeUntilChange => TimeSpan.FromMilliseconds(Random.Shared.Next(200, 600));

    public override async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        if (Members.Count < SharingWorkloads.Members)
            await StartMemberAsync();
        var remaining = Members;
        var changing = change is "kill" or "freeze" ? remaining[0] : await StartMemberAsync(Newcomer);
        var isFailure = remaining.Remove(changing);
        await WriteAsync(WarmUp);
        await CollectAsync(remaining);

        // After a failure, the producer writes and flushes its overdue messages, so a short window measures a pause of any length.
        var writing = WriteAsync(isFailure ? TimeSpan.FromSeconds(1) : plan.Window);
        await Task.Delay(TimeUntilChange);
        MeasureResult written;
        try
        {
            if (change == "kill")
                changing.Kill();
            else if (change == "freeze")
                Signals.Freeze(changing.Process);
            else if (change == "join")
                await CollectAsync([changing]);
            written = await writing;
        }
        finally
        {
            if (isFailure)
            {
                changing.Kill();
                await changing.Process.WaitForExitAsync();
            }
        }

        // On a busy host, a join can outlast the window, and the measurement must include it.
        for (var windows = 1; change == "join" && await CollectAsync([changing]) is [{ Operations: 0 }]; windows++)
        {
            if (windows == MaxJoinWindows)
                throw new InvalidDataException("The new member has received no message.");
            var more = await WriteAsync(plan.Window);
            written = written with { Operations = written.Operations + more.Operations, Seconds = written.Seconds + more.Seconds };
        }

        var longest = (await CollectAsync(remaining)).Max(static result => result.Seconds);
        await RemoveAsync(changing);
        return new Sample(longest * 1000, "ms", IsHigherBetter: false, written.Operations, written.Seconds);
    }

    private Task<MeasureResult> WriteAsync(TimeSpan window) =>
        Producer.MeasureAsync(new MeasureRequest(0, window.TotalSeconds, 0) { Variant = PoolMember.Paced });
}
