namespace Mosaik.Tables.Protocol;

/// <summary>
/// Runs the jobs of a bulk load, and passes their results to the caller's thread in order. A helper may run a job ahead of time, so the results
/// do not depend on the number of helpers. Jobs must not share mutable state, and must not call the application.
/// </summary>
/// <param name="maxPendingJobs">The number of jobs that may be unfinished, which bounds their memory.</param>
/// <param name="offerToHelper">May run its argument on another thread. If it does not, the caller runs the job when it needs the result.</param>
internal sealed class LoadPipeline(int maxPendingJobs = 1, Action<Action>? offerToHelper = null)
{
    private readonly Queue<Action> _pending = new();

    /// <summary>The size of the chunks that one job decodes.</summary>
    public int BatchBytes { get; init; } = 2 << 20;

    public void Add<T>(Func<T> job, Action<T> accept, bool isWorthHelper)
    {
        if (_pending.Count >= maxPendingJobs)
            _pending.Dequeue()();
        var result = new Lazy<Action>(() => // runs the job once, and keeps its exception
        {
            var value = job();
            return () => accept(value);
        });
        _pending.Enqueue(() => result.Value());
        if (isWorthHelper)
            offerToHelper?.Invoke(() => _ = result.Value);
    }

    /// <summary>Finishes all jobs, and throws the exception of the first job that has failed.</summary>
    public void Drain()
    {
        while (_pending.TryDequeue(out var finish))
            finish();
    }
}
