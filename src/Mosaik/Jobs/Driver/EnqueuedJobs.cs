using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// The jobs that the handler of one attempt has enqueued. A handler that a full queue or a quota has refused starts again, and its calls then
/// skip those jobs. Jobs are compared by content, so a handler that enqueues other jobs in its next run loses none. Thread-safe.
/// </summary>
internal sealed class EnqueuedJobs
{
    // About 50 MB. Further jobs are not remembered, and are therefore repeated.
    private const int MaxJobs = 1_000_000;

    private readonly Lock _lock = new();

    // A handler may enqueue equal jobs on purpose. Calls counts those of the run with the number Run.
    private readonly Dictionary<Key, (int Stored, int Calls, int Run)> _jobs = [];
    private int _run;

    public bool IsEmpty { get; private set; } = true;

    /// <summary>Whether the current run has enqueued a job.</summary>
    public bool HasProgressed { get; private set; }

    public static Key CreateKey(object queue, PreparedJob job) => new(queue, job.Details.Type, new JobBody(job.Body).HashContent());

    public void StartNextRun()
    {
        lock (_lock)
            (_run, HasProgressed) = (_run + 1, false);
    }

    /// <summary>Returns whether an earlier run has enqueued the job of this call.</summary>
    public bool TrySkip(Key key)
    {
        lock (_lock)
        {
            var (stored, calls) = Find(key);
            if (calls < stored)
                _jobs[key] = (stored, calls + 1, _run);
            return calls < stored;
        }
    }

    public void Add(Key key)
    {
        lock (_lock)
        {
            var (stored, calls) = Find(key);
            if (stored > 0 || _jobs.Count < MaxJobs)
                (_jobs[key], HasProgressed, IsEmpty) = ((stored + 1, calls + 1, _run), true, false);
        }
    }

    private (int Stored, int Calls) Find(Key key) => _jobs.TryGetValue(key, out var job) ? (job.Stored, job.Run == _run ? job.Calls : 0) : (0, 0);

    public readonly record struct Key(object Queue, string? Type, UInt128 Content);
}
