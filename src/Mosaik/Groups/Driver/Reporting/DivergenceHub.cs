using System.Runtime.CompilerServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Delivers the reports of rollbacks or merges to all subscribers. A slow subscriber misses the oldest reports.</summary>
internal sealed class DivergenceHub<T>(TaskScheduler scheduler)
{
    private const int Backlog = 16;

    private readonly Lock _lock = new();
    private readonly List<EventQueue<T>> _queues = [];
    private bool _isEnded;

    /// <summary>Subscribes immediately. <paramref name="convert"/> receives each report and the number of reports missed before it.</summary>
    public IAsyncEnumerable<TResult> ReadAsync<TResult>(Func<T, long, TResult> convert, CancellationToken cancellationToken)
    {
        var queue = new EventQueue<T>(Backlog, scheduler);
        lock (_lock)
        {
            _queues.Add(queue);
            if (_isEnded)
                End();
        }

        return DrainAsync(queue, convert, cancellationToken);
    }

    public void Post(T report)
    {
        lock (_lock)
            _queues.ForEach(queue => queue.Post(report));
    }

    public void End()
    {
        lock (_lock)
        {
            _isEnded = true;
            _queues.ForEach(static queue => queue.End());
            _queues.Clear();
        }
    }

    private async IAsyncEnumerable<TResult> DrainAsync<TResult>(
        EventQueue<T> queue, Func<T, long, TResult> convert, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        try
        {
            while (await queue.NextAsync(cancellationToken).ConfigureAwait(false) is var (report, missed))
                yield return convert(report, missed);
        }
        finally
        {
            lock (_lock)
                _queues.Remove(queue);
        }
    }
}
