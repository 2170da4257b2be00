using System.Runtime.CompilerServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>
/// Delivers reports of divergences (rollbacks of committed entries, or the resulting merges) to all subscribers. A slow subscriber misses
/// the oldest reports.
/// </summary>
internal sealed class DivergenceHub<T>(TaskScheduler scheduler)
{
    private const int MaxQueuedReports = 16;

    private readonly Lock _lock = new();
    private readonly List<EventQueue<T>> _queues = [];
    private DivergenceHub<T>? _successor;
    private bool _isCompleted;

    /// <summary>Subscribes immediately. <paramref name="convert"/> receives each report and the number of reports missed before it.</summary>
    public IAsyncEnumerable<TResult> ReadAsync<TResult>(Func<T, long, TResult> convert, CancellationToken cancellationToken)
    {
        var queue = new EventQueue<T>(MaxQueuedReports, scheduler);
        Add(queue);
        return DrainAsync(queue, convert, cancellationToken);
    }

    /// <summary>Moves the current and future subscribers to another hub.</summary>
    public void MoveTo(DivergenceHub<T> successor)
    {
        lock (_lock)
        {
            _successor = successor;
            _queues.ForEach(successor.Add);
            _queues.Clear();
        }
    }

    public void Post(T report)
    {
        lock (_lock)
            _queues.ForEach(queue => queue.Post(report));
    }

    public void Complete()
    {
        lock (_lock)
        {
            _isCompleted = true;
            _queues.ForEach(static queue => queue.Complete());
            _queues.Clear();
        }
    }

    private async IAsyncEnumerable<TResult> DrainAsync<TResult>(
        EventQueue<T> queue, Func<T, long, TResult> convert, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        try
        {
            while (await queue.ReadNextAsync(cancellationToken).ConfigureAwait(false) is var (report, missedCount))
                yield return convert(report, missedCount);
        }
        finally
        {
            Remove(queue);
        }
    }

    private void Add(EventQueue<T> queue)
    {
        lock (_lock)
        {
            if (_successor is not null)
                _successor.Add(queue);
            else if (_isCompleted)
                queue.Complete();
            else
                _queues.Add(queue);
        }
    }

    private void Remove(EventQueue<T> queue)
    {
        lock (_lock)
        {
            _queues.Remove(queue);
            _successor?.Remove(queue);
        }
    }
}
