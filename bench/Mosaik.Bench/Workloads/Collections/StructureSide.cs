using System.Runtime.CompilerServices;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>Measures the time per operation on a prefilled in-process collection.</summary>
/// <param name="name">The name shown in the results.</param>
/// <param name="prepare">Creates and fills the collection, and returns a delegate that runs the operation a given number of times.</param>
internal sealed class StructureSide(string name, Func<Action<int>> prepare) : IWorkloadSide
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(0.25);

    private static object? LastResult;
    private Action<int>? _runMany;

    public string Name => name;

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan)
    {
        _runMany = prepare();
        GC.Collect();
        return ValueTask.CompletedTask;
    }

    public ValueTask<Sample> RunAsync(RunPlan plan) =>
        ValueTask.FromResult(TimedLoop.Time(plan with { WarmUp = WarmUp, Window = Window }, _runMany!)); // set by StartAsync

    public ValueTask StopAsync()
    {
        (_runMany, LastResult) = (null, null);
        return ValueTask.CompletedTask;
    }

    /// <summary>Keeps a result alive, so that the JIT cannot eliminate the operation.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static void KeepAlive(object? value) => LastResult = value;
}
