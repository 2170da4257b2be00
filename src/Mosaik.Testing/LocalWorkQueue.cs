using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Testing;

/// <summary>
/// Keeps the work that .NET hands to the thread pool from the simulation's thread, such as the continuation of a canceled delay.
/// </summary>
/// <remarks>
/// .NET pushes such work to the current thread's work-stealing queue, if the thread has one. This class gives the simulation's thread a
/// queue from which no other thread steals, which needs private members of the runtime. A <see cref="SynchronizationContext"/> cannot
/// replace it: while one is current, .NET sends every <c>ConfigureAwait(false)</c> continuation to the pool, including those of the nodes.
/// </remarks>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "TryCreate returns null if a member is missing.")]
[UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "TryCreate returns null if a member is missing.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "TryCreate returns null if a member is missing.")]
internal sealed class LocalWorkQueue
{
    private const BindingFlags AnyMember = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance;

    private static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(200);

    private readonly FieldInfo _localsOfThread;
    private readonly object _locals;
    private readonly StealOldest _stealOldest;
    private readonly MethodInfo _executeTask;
    private object? _previousLocals;
    private ITimer? _watchdog;
    private volatile bool _wasBlocked;

    private LocalWorkQueue(FieldInfo localsOfThread, object locals, StealOldest stealOldest, MethodInfo executeTask) =>
        (_localsOfThread, _locals, _stealOldest, _executeTask) = (localsOfThread, locals, stealOldest, executeTask);

    private delegate object? StealOldest(ref bool hasMissed);

    /// <summary>Explains a failed simulation for which <see cref="TryCreate"/> has returned null.</summary>
    public static string UnsupportedRuntimeHint =>
        $"This version of MosaikNet.Testing does not support the thread pool of .NET {Environment.Version}, so Task.Run and SemaphoreSlim "
        + "leave the simulation's thread. Upgrade the package, or run the test on .NET 11 without trimming or Native AOT.";

    /// <summary>Returns null if the runtime has other private members. The work then reaches the pool, which fails the simulation.</summary>
    public static LocalWorkQueue? TryCreate()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported
            || FindType("ThreadPool")?.GetField("s_workQueue", AnyMember)?.GetValue(null) is not { } globalQueue
            || FindType("ThreadPoolWorkQueueThreadLocals") is not { } localsType
            || localsType.GetConstructor([globalQueue.GetType()]) is not { } createLocals
            || localsType.GetField("threadLocals", AnyMember) is not { } localsOfThread
            || localsType.GetField("workStealingQueue", AnyMember) is not { } queueOfLocals
            || queueOfLocals.FieldType.GetConstructor([]) is not { } createQueue
            || queueOfLocals.FieldType.GetMethod("TrySteal", AnyMember, [typeof(bool).MakeByRefType()]) is not { } steal
            || FindType("ThreadPoolWorkQueue+WorkStealingQueueList")?.GetMethod("Remove", AnyMember, [queueOfLocals.FieldType]) is not { } unlist
            || typeof(Task).GetMethod("ExecuteDirectly", AnyMember) is not { } executeTask
            || executeTask.GetParameters().Length != 1)
            return null;

        // The constructor announces its queue to the pool's threads, which may still see it after its removal. A new queue replaces it.
        var (locals, queue) = (createLocals.Invoke([globalQueue]), createQueue.Invoke([]));
        unlist.Invoke(null, [queueOfLocals.GetValue(locals)]);
        queueOfLocals.SetValue(locals, queue);
#pragma warning disable CA1816 // the finalizer would pass the work of a finished simulation to the pool
        GC.SuppressFinalize(locals);
#pragma warning restore CA1816
        return new(localsOfThread, locals, steal.CreateDelegate<StealOldest>(queue), executeTask);

        static Type? FindType(string name) => typeof(Task).Assembly.GetType($"System.Threading.{name}");
    }

    /// <summary>Collects the current thread's work until <see cref="Detach"/> is called.</summary>
    public void Attach()
    {
        _previousLocals = _localsOfThread.GetValue(null);
        _localsOfThread.SetValue(null, _locals);
        _watchdog = StartWatchdog();
    }

    public void Detach()
    {
        _watchdog?.Dispose();
        _localsOfThread.SetValue(null, _previousLocals);
    }

    /// <summary>Removes the oldest work, or returns null if there is none.</summary>
    public IThreadPoolWorkItem? Dequeue()
    {
        _wasBlocked = false;
        var hasMissed = false; // only the watchdog causes a miss, and it then takes all the work
        return _stealOldest(ref hasMissed) is { } work ? new WorkItem(work, _executeTask) : null;
    }

#pragma warning disable RS0030 // a blocked simulation cannot help itself
    /// <summary>Passes the work to the pool if the current thread stays blocked, as in <c>Task.WaitAll</c>, because it may be waiting for that work.</summary>
    private ITimer StartWatchdog()
    {
        var thread = Thread.CurrentThread;
        return TimeProvider.System.CreateTimer(_ => Check(), state: null, WatchInterval, WatchInterval);

        void Check()
        {
            var isBlocked = thread.ThreadState.HasFlag(ThreadState.WaitSleepJoin);
            if (!isBlocked || !_wasBlocked)
            {
                _wasBlocked = isBlocked;
                return;
            }

            while (Dequeue() is { } work)
                ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
        }
    }
#pragma warning restore RS0030

    private sealed class WorkItem(object work, MethodInfo executeTask) : IThreadPoolWorkItem
    {
        // The work expects the pool to reset its thread's execution context afterwards.
        public void Execute()
        {
            var context = ExecutionContext.Capture();
            if (work is Task)
                executeTask.Invoke(work, BindingFlags.DoNotWrapExceptions, binder: null, [null], culture: null);
            else
                ((IThreadPoolWorkItem)work).Execute();
            if (context is not null)
                ExecutionContext.Restore(context);
        }
    }
}
