using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Jobs;

/// <summary>The oracle of both job worlds. It sees only what enqueuers and handlers see.</summary>
internal sealed class JobLedger(RandomSource random, Func<TimeSpan> now, Action<string, string> fail)
{
    public const int MaxAttempts = 3;

    private readonly List<PlannedJob> _jobs = [];
    private readonly Dictionary<string, long> _numbers = [];
    private readonly Dictionary<(string Group, string Key), (long Token, long Number)> _latest = [];
    private readonly HashSet<(string Group, int Job)> _succeeded = [], _confirmed = [];
    private readonly List<Run> _running = [];

    public string[] Groups { get; } = random.OneIn(2) ? ["a"] : ["a", "b"];

    /// <summary>Whether any fault has occurred, apart from graceful deployments and the crashes that a job causes.</summary>
    public bool HadFaults { get; set; }

    public bool HadClockJump { get; set; }

    /// <summary>The job that crashes its process in the first consumer group, if it exists.</summary>
    public int Poison { get; } = random.OneIn(4) ? random.NextBelow(10) : int.MaxValue;

    public int Acknowledged => _jobs.Count(static job => job.IsEnqueued == true);

    public PlannedJob Plan(object producer)
    {
        _jobs.Add(new PlannedJob(_jobs.Count, producer, now())
        {
            Id = random.OneIn(5) ? $"id{random.NextBelow(6)}" : null,
            Key = random.OneIn(2) ? $"key{random.NextBelow(3)}" : null,
            Delay = random.OneIn(5) ? TimeSpan.FromMilliseconds(random.Pick(300, 2000)) : default,
            Failures = random.Pick(0, 0, 0, 0, 0, 1, 2, MaxAttempts),
            Padding = random.Pick(0, 0, 0, 900),
        });
        return _jobs[^1];
    }

    /// <summary>A negative index stands for an occurrence of the recurring job.</summary>
    public PlannedJob Find(int index) => index >= 0 ? _jobs[index] : new PlannedJob(index, this, default) { Key = "recurring" };

    public bool Crashes(Run run) => run.Job.Index == Poison && run.Group == Groups[0];

    public void OnStarted(Run run)
    {
        var (job, lane) = (run.Job, LaneOf(run));
        Check(_numbers.TryAdd(job.Id ?? $"{job.Index}", run.Number) || _numbers[job.Id ?? $"{job.Index}"] == run.Number, "a job is enqueued once", run);
        Check(HadClockJump || now() - job.CalledAt >= job.Delay - TimeSpan.FromMilliseconds(1), "a delayed job is not early", run);
        Check(_running.Count(other => other.Process == run.Process && other.Group == run.Group) < run.Process.Concurrency, "concurrency is bounded", run);
        job.Number = run.Number;
        if (!run.Process.IsStalled)
        {
            var latest = _latest.GetValueOrDefault(lane);
            Check(!_confirmed.Contains((run.Group, job.Index)), "a completed job stays completed", run);
            Check(!_running.Exists(other => LaneOf(other) == lane && !other.IsLost() && !other.Process.IsStalled), "attempts do not overlap", run);
            Check(run.Token > latest.Token, "fencing tokens increase", run);
            Check(job.Delay != default || run.Number >= latest.Number, "order per key", run);
            _latest[lane] = (run.Token, job.Delay == default ? run.Number : latest.Number);
        }

        _running.Add(run);
    }

    public void OnEnded(Run run, bool hasSucceeded)
    {
        _running.Remove(run);
        if (hasSucceeded)
            _succeeded.Add((run.Group, run.Job.Index));
    }

    public void OnConfirmed(Run run) => _confirmed.Add((run.Group, run.Job.Index));

    public void OnCrashed(IJobProcess process) => _running.RemoveAll(run => run.Process == process);

    /// <summary>Checks the outcome of every job, after the queue has drained.</summary>
    public void CheckEnd(IReadOnlyList<(string Group, int Job, bool HasCrashed)> dead)
    {
        foreach (var job in _jobs)
        {
            Check(job.IsEnqueued != false || job.Number is null, "a rejected job never runs", job);
            foreach (var group in job.IsEnqueued == true || job.Number is not null ? Groups : [])
                Check(_succeeded.Contains((group, job.Index)) || dead.Any(letter => (letter.Group, letter.Job) == (group, job.Index)), "no job is lost", job);
        }

        foreach (var (group, index, hasCrashed) in dead)
        {
            Check(!_confirmed.Contains((group, index)), "a completed job stays completed", index);
            Check(hasCrashed ? HadFaults || (index == Poison && group == Groups[0]) : Find(index).Failures >= MaxAttempts, "only a failing job is dead", index);
        }

        foreach (var calls in _jobs.Where(static job => job.Number is not null).GroupBy(static job => job.Producer))
            Check(calls.SequenceEqual(calls.OrderBy(static job => job.Number)), "calls keep their order", calls.Key);
    }

    public void Check(bool condition, string invariant, object subject)
    {
        if (!condition)
            fail(invariant, $"{subject}");
    }

    private static (string, string) LaneOf(Run run) => (run.Group, run.Job.Key ?? $"{run.Job.Index}");
}

internal interface IJobProcess
{
    int Concurrency { get; }

    /// <summary>Whether the process is paused, or has had no time to react since it resumed.</summary>
    bool IsStalled { get; }
}

internal sealed record PlannedJob(int Index, object Producer, TimeSpan CalledAt)
{
    public string? Id { get; init; }

    public string? Key { get; init; }

    public TimeSpan Delay { get; init; }

    /// <summary>The handler fails up to and including this attempt.</summary>
    public int Failures { get; init; }

    public int Padding { get; init; }

    /// <summary>What the enqueuer was told; null if the outcome is unknown.</summary>
    public bool? IsEnqueued { get; set; }

    public long? Number { get; set; }
}

/// <summary>One call of a handler. <c>IsLost</c> says whether the handler has been told to stop because its lease ran out.</summary>
internal sealed record Run(IJobProcess Process, string Group, PlannedJob Job, long Number, long Token, Func<bool> IsLost);
