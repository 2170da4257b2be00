using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol;
using Mosaik.Networking.Driver;

namespace Mosaik.Groups.Driver;

/// <summary>JIT-compiles the Raft leader's code in the background, once per process, so that the first leadership transfer is fast.</summary>
internal static class RaftWarmupLauncher
{
    private static int HasStarted;

    /// <summary>Called when a group comes online. It does nothing under Native AOT or in a simulation, where JIT time does not matter.</summary>
    public static void StartOnce(GroupContext context, TaskSet tasks)
    {
        if (!RuntimeFeature.IsDynamicCodeCompiled || context.Scheduler != TaskScheduler.Default
            || Interlocked.Exchange(ref HasStarted, 1) != 0)
            return;
        tasks.Start(() =>
        {
            RaftWarmup.Run(context.RequiresQuorum, context.Random);
            return Task.CompletedTask;
        });
    }
}
