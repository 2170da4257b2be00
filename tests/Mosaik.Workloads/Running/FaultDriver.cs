using Mosaik.Primitives;
using Mosaik.Workloads.Generation;
using Mosaik.Workloads.Kinds;

namespace Mosaik.Workloads.Running;

/// <summary>Injects a fault under a light load, and measures the time to recover from it.</summary>
internal sealed class FaultDriver(Cluster cluster, Fault fault, Load load, Application application)
{
    /// <summary>The number of consecutive successes that show a node's recovery. A single call may avoid the faulty node by chance.</summary>
    private const int Streak = 6;

    private readonly double?[] _latenciesMs = new double?[load.Calls.Count];
    private readonly double _startMs = cluster.NowMs;

    private double ElapsedMs => cluster.NowMs - _startMs;

    /// <summary>Returns the time from the end of the fault until the calls of every surviving node succeed again.</summary>
    public async Task<double> MeasureRecoveryAsync()
    {
        var victim = cluster.Callers[fault.Node];
        var callers = load.Calls.Where(call => call.DueMs >= fault.EndMs && (fault.Kind != FaultKind.Crash || call.Node != fault.Node))
            .GroupBy(static call => call.Node).Select(static calls => calls.ToArray()).ToList();
        cluster.RunInBackground(StartWhenDueAsync);
        await cluster.DelayAsync(Fault.StartMs);
        await InjectAsync(victim);
        while (true)
        {
            var recoveryMs = callers.Max(GetRecoveryMs);

            // A call that is still open can only complete a streak with a later recovery than the present time.
            if (recoveryMs < ElapsedMs - fault.EndMs || ElapsedMs > fault.EndMs + Fault.MaxRecoveryMs || cluster.Error is not null)
                return Math.Round(recoveryMs);
            await cluster.DelayAsync(500);
        }
    }

    // A call that waits for the recovery succeeds late, so the slowest call of a streak counts too.
    private double GetRecoveryMs(Call[] calls) => Enumerable.Range(0, calls.Length - Streak + 1)
        .Select(first => calls[first].DueMs - fault.EndMs + calls[first..(first + Streak)].Max(call => _latenciesMs[call.Number] ?? double.PositiveInfinity))
        .Append(Fault.MaxRecoveryMs).Min();

    private async Task InjectAsync(Network victim)
    {
        cluster.CrashDepartingPeers();
        if (fault.Kind == FaultKind.Crash)
        {
            cluster.Crash(victim);
            return;
        }

        // The last period is an outage, so that the recovery starts at the end of the fault.
        var periodMs = fault.Kind == FaultKind.FlappingLink ? fault.FlapMs : fault.DurationMs;
        for (var periods = (int)(fault.DurationMs / periodMs); periods > 0; periods--)
        {
            if (periods % 2 == 1)
                cluster.Isolate(victim);
            await cluster.DelayAsync(periodMs);
            cluster.Heal();
        }
    }

    private async Task StartWhenDueAsync()
    {
        foreach (var call in load.Calls)
        {
            await cluster.DelayAsync(call.DueMs - ElapsedMs);
            if (!cluster.HasCrashed(cluster.Callers[call.Node]))
                cluster.RunInBackground(() => CallAsync(call), cluster.Callers[call.Node]);
        }
    }

    private async Task CallAsync(Call call)
    {
        try
        {
            await application.CallAsync(call);
            _latenciesMs[call.Number] = ElapsedMs - call.DueMs;
        }
        catch (Exception error) when (error is MosaikException or TimeoutException)
        {
            _latenciesMs[call.Number] = double.PositiveInfinity;
        }
    }
}
