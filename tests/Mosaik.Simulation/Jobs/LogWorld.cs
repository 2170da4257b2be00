using Mosaik.Jobs.Protocol;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>Sessions and their replicas on a log that delays and repeats commands, as Raft with retries does.</summary>
internal abstract class LogWorld
{
    private readonly ulong _seed;
    private long _clockOffset = 1_700_000_000_000;
    private int _started;

    protected LogWorld(ulong seed, RunOptions options)
    {
        (_seed, Loop) = (seed, new EventLoop(seed, options));
        Random = Loop.Random.Stream("script");
    }

    public EventLoop Loop { get; }

    public RandomSource Random { get; }

    /// <summary>Whether any fault has occurred, apart from graceful deployments and the crashes that a job causes.</summary>
    public bool HadFaults { get; private set; }

    public List<SessionProcess> Processes { get; } = [];

    /// <summary>The replica that has applied every command, and has never loaded a snapshot.</summary>
    public QueueReplicaCore Table => field ??= NewTable();

    public List<(JobCommand Command, long Time, long Digest)> Log { get; } = [];

    public SessionProcess? Leader => Processes.Find(static process => process is { IsConnected: true, IsStalled: false, IsLearner: false });

    public long Time => Math.Max(Table.Time, _clockOffset + (long)Loop.Now.TotalMilliseconds);

    private bool IsOver { get; set; }

    public static void Check(bool condition, string invariant, object subject)
    {
        if (!condition)
            throw new InvariantViolationException(invariant, $"{subject}");
    }

    public static long DigestOf(QueueReplicaCore table)
    {
        var digest = table.Bytes;
        foreach (var attempt in table.Processes.SelectMany(static holder => holder.RunningJobs.Values))
            digest = unchecked((digest * 31) + (attempt.FencingToken * attempt.Job.Number) + (long)attempt.Session);
        foreach (var group in table.Groups)
            digest = unchecked((digest * 31) + group.WaitingCount + (group.Delayed << 8) + (group.DeadLetters.Count << 16) + (group.Counters.CompletedCount << 24));
        return digest;
    }

    public RunResult Run()
    {
        Script();
        Violation? violation = null;
        try
        {
            Loop.Run(() => IsOver);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            var known = error as InvariantViolationException;
            violation = new Violation(known?.Invariant ?? "EXCEPTION", known?.Detail ?? error.ToString(), Loop.Trace.Recent(40));
        }

        return new RunResult(_seed, Loop.Step, Loop.Now, Loop.Trace.Hash, Loop.Faults, violation);
    }

    public void After(TimeSpan delay, Action action) => Loop.Schedule(Loop.Now + delay, action);

    /// <summary>Commits a command, and returns the length of the log.</summary>
    public int Append(JobCommand command)
    {
        Check(command.IsValid(), "a session sends valid commands", command);
        var (time, enqueued) = (Time, Table.Groups.Sum(static group => group.Counters.EnqueuedCount));
        Apply(command, time);
        if (Table.Groups.Sum(static group => group.Counters.EnqueuedCount) > enqueued && command.Expirations is [])
            Check(Table.Bytes - Table.Receipts.Bytes <= command.AdmissionSettings.MaxBytes, "the queue is bounded", Table.Bytes);
        Log.Add((command, time, DigestOf(Table)));
        foreach (var process in Processes)
            process.OnAppended();
        return Log.Count;
    }

    public virtual QueueReplicaCore NewTable() => new();

    public void Crash(SessionProcess process)
    {
        Loop.Faults.Count(FaultKind.Crash);
        Remove(process);
        After(Random.Milliseconds(0, 3000), StartProcess);
    }

    public virtual void Remove(SessionProcess process)
    {
        process.HasEnded = true;
        Processes.Remove(process);
    }

    /// <summary>Schedules the workload, the faults and the final check.</summary>
    protected abstract void Script();

    protected abstract SessionProcess CreateProcess(int index);

    protected abstract void OnFault(FaultKind kind);

    protected virtual void Apply(JobCommand command, long time) => Table.Apply(command, time);

    protected void StartProcess()
    {
        Processes.Add(CreateProcess(_started++));
        Processes[^1].OnAppended();
    }

    protected void Any(Action<SessionProcess> action)
    {
        if (Processes.Count > 0)
            action(Random.Pick(Processes));
    }

    protected void Deploy(SessionProcess process)
    {
        Loop.Faults.Count(FaultKind.RollingUpdate);
        process.Stop();
        After(Random.Milliseconds(0, 1000), StartProcess);
    }

    protected void Break(SessionProcess process, int longestMs)
    {
        HadFaults = true;
        var (kind, duration) = (Random.Pick(FaultKind.Crash, FaultKind.Partition, FaultKind.Pause, FaultKind.WrongClock), Random.Milliseconds(100, longestMs));
        OnFault(kind);
        if (kind != FaultKind.Crash)
            Loop.Faults.Count(kind);
        foreach (var victim in Random.OneIn(4) ? Processes.ToArray() : [process])
        {
            if (kind == FaultKind.Crash)
                Crash(victim);
            else if (kind == FaultKind.WrongClock)
                _clockOffset += Random.Pick(-3000, 5000, 3_600_000);
            else
                victim.Interrupt(duration, isStall: kind == FaultKind.Pause);
        }
    }

    /// <summary>Deletes the dead letters of the drained queue and lets its ids expire, which must free all bytes.</summary>
    protected void Finish()
    {
        var purge = new JobCommand(Table.Sessions.CreateCommandNumber(0, 1), new("", 0, 1, []), new(0, 0, []), [], [], [new(Verb.Remove, "", 0, "")], []);
        Table.Apply(purge, Time);
        Table.Apply(purge with { Number = Table.Sessions.CreateCommandNumber(0, 2) }, Time + JobLimits.MaxDelayMs);
        Check(Table.Bytes == Table.Receipts.Bytes && Table.Groups.All(static group => group.Bytes == 0), "an empty queue has no bytes", Table.Bytes);
        IsOver = true;
    }
}
