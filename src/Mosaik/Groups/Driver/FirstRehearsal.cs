using System.Runtime.CompilerServices;
using Mosaik.Groups.Protocol;
using Mosaik.Networking.Driver;

namespace Mosaik.Groups.Driver;

/// <summary>Runs the JIT warm-up of the Raft leader's code in the background, once per process.</summary>
internal static class FirstRehearsal
{
    private static int HasBegun;

    /// <summary>Called when a group comes online. It does nothing under Native AOT or in a simulation, where JIT time does not matter.</summary>
    public static void Begin(GroupContext context, TaskSet tasks)
    {
        if (!RuntimeFeature.IsDynamicCodeCompiled || context.Scheduler != TaskScheduler.Default
            || Interlocked.Exchange(ref HasBegun, 1) != 0)
            return;
        tasks.Start(() =>
        {
            Rehearsal.Play(context.CountsVoters, context.Random);
            return Task.CompletedTask;
        });
    }
}
