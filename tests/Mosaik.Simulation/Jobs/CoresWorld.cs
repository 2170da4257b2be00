using Mosaik.Jobs.Protocol;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>Sessions and their replicas on a log that delays and repeats commands, as Raft with retries does.</summary>
internal sealed class CoresWorld
{
    private static readonly TimeSpan FaultsEnd = TimeSpan.FromSeconds(10), Limit = TimeSpan.FromMinutes(5);

    private readonly ulong _seed;
    private readonly List<CoreProcess> _processes = [];
    private readonly int _promotionLimit;
    private long _clockOffset = 1_700_000_000_000;
    private bool _isOver;
    private int _started;

    public CoresWorld(ulong seed, RunOptions options)
    {
        (_seed, Loop) = (seed, new EventLoop(seed, options));
        Random = Loop.Random.Stream("script");
        Ledger = new JobLedger(Random, () => Loop.Now, static (invariant, detail) => throw new InvariantViolationException(invariant, detail));
        _promotionLimit = Random.Pick(1, 1024);
        Table = new JobTableCore(_promotionLimit);
    }

    public EventLoop Loop { get; }

    public RandomSource Random { get; }

    public JobLedger Ledger { get; }

    /// <summary>The replica that has applied every command, and has never loaded a snapshot.</summary>
    public JobTableCore Table { get; }

    public List<(JobCommand Command, long Time, long Digest)> Log { get; } = [];

    public CoreProcess? Leader => _processes.Find(static process => process.IsConnected && !process.IsStalled);

    public long Time => Math.Max(Table.Time, _clockOffset + (long)Loop.Now.TotalMilliseconds);

    public static long DigestOf(JobTableCore table)
    {
        var digest = table.Bytes;
        foreach (var attempt in table.Holders.SelectMany(static holder => holder.Running.Values))
            digest = unchecked((digest * 31) + (attempt.Token * attempt.Job.Number) + (long)attempt.Session);
        foreach (var group in table.Groups)
            digest = unchecked((digest * 31) + group.Waiting + (group.Delayed << 8) + (group.Dead.Count << 16) + (group.Totals.Completed << 24));
        return digest;
    }

    public RunResult Run()
    {
        for (var i = 1 + Random.NextBelow(3); i > 0; i--)
            StartProcess();
        for (var i = 0; i < 10; i++)
            After(Random.Milliseconds(0, 10_000), () => Any(static process => process.EnqueueSome()));
        for (var i = 1; i < 4; i++)
            After(TimeSpan.FromSeconds(3 * i), () => _processes.ToList().ForEach(process => process.Propose(Time / 1000 * 1000)));
        var isCalm = Random.OneIn(4);
        for (var i = Random.NextBelow(7); i > 0; i--)
            After(Random.Milliseconds(0, 10_000), () => Any(isCalm || Random.OneIn(5) ? Deploy : Break));
        After(FaultsEnd, CheckEnd);
        Violation? violation = null;
        try
        {
            Loop.Run(() => _isOver);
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
        Ledger.Check(command.IsValid(), "a session sends valid commands", command);
        var (time, enqueued) = (Time, Table.Groups.Sum(static group => group.Totals.Enqueued));
        Table.Apply(command, time);
        if (Table.Groups.Sum(static group => group.Totals.Enqueued) > enqueued && command.Expirations is [])
            Ledger.Check(Table.Bytes <= command.Admission.MaxBytes, "the queue is bounded", Table.Bytes);
        Log.Add((command, time, DigestOf(Table)));
        foreach (var process in _processes)
            process.OnAppended();
        return Log.Count;
    }

    public JobTableCore NewTable() => new(_promotionLimit);

    public void Crash(CoreProcess process)
    {
        Loop.Faults.Count(FaultKind.Crash);
        Remove(process);
        After(Random.Milliseconds(0, 3000), StartProcess);
    }

    public void Remove(CoreProcess process)
    {
        process.HasEnded = true;
        Ledger.OnCrashed(process);
        _processes.Remove(process);
    }

    private void StartProcess()
    {
        _processes.Add(new CoreProcess(this, _started++));
        _processes[^1].OnAppended();
    }

    private void Any(Action<CoreProcess> action)
    {
        if (_processes.Count > 0)
            action(Random.Pick(_processes));
    }

    private void Deploy(CoreProcess process)
    {
        Loop.Faults.Count(FaultKind.RollingUpdate);
        process.Stop();
        After(Random.Milliseconds(0, 1000), StartProcess);
    }

    private void Break(CoreProcess process)
    {
        Ledger.HadFaults = true;
        var (kind, duration) = (Random.Pick(FaultKind.Crash, FaultKind.Partition, FaultKind.Pause, FaultKind.WrongClock), Random.Milliseconds(100, 6000));
        if (kind != FaultKind.Crash)
            Loop.Faults.Count(kind);
        foreach (var victim in Random.OneIn(4) ? _processes.ToArray() : [process])
        {
            if (kind == FaultKind.Crash)
                Crash(victim);
            else if (kind == FaultKind.WrongClock)
                (_clockOffset, Ledger.HadClockJump) = (_clockOffset + Random.Pick(-3000, 5000, 3_600_000), true);
            else
                victim.Interrupt(duration, isStall: kind == FaultKind.Pause);
        }
    }

    private void CheckEnd()
    {
        if (_processes.Exists(static process => process.OpenCalls > 0) || JobReports.Statistics(Table, 0).Any(static group => group.Waiting + group.Delayed + group.Running > 0))
        {
            Ledger.Check(Loop.Now < Limit, "the queue drains", Table.Bytes);
            After(TimeSpan.FromMilliseconds(500), CheckEnd);
            return;
        }

        Ledger.CheckEnd([.. JobReports.Dead(Table, null, int.MaxValue).Select(static row => (row.Group, BitConverter.ToInt32(row.Payload), row.Error.Length > 0))]);
        var purge = new JobCommand(Table.Sessions.CreateCommandNumber(0, 1), new("", 0, 1, []), new(0, 0, []), [], [], [new(Verb.Remove, "", 0, "")], []);
        Table.Apply(purge, Time);
        Table.Apply(purge with { Number = Table.Sessions.CreateCommandNumber(0, 2) }, Time + JobLimits.DelayMs);
        Ledger.Check(Table.Bytes == 0, "an empty queue has no bytes", Table.Bytes);
        _isOver = true;
    }
}
