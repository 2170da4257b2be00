namespace Mosaik.Simulation;

/// <summary>A minimal thread pool that pulls work items from one sequence.</summary>
internal static class Workers
{
    /// <summary>Runs all work items, and blocks until they are done.</summary>
    /// <param name="threads">The number of threads.</param>
    /// <param name="work">The work items. They are enumerated lazily, under a lock.</param>
    public static void Run(int threads, IEnumerable<Action> work)
    {
        using var pieces = work.GetEnumerator();
        var gate = new Lock();
        Thread[] workers = [.. Enumerable.Range(0, threads).Select(_ => new Thread(() =>
        {
            while (Take() is { } piece)
                piece();
        }))];
        Array.ForEach(workers, static worker => worker.Start());
        Array.ForEach(workers, static worker => worker.Join());

        Action? Take()
        {
            lock (gate)
                return pieces.MoveNext() ? pieces.Current : null;
        }
    }
}
