using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Limits the concurrent operations per target node, such as the attempts of this node's groups to connect to it. Without a limit, hundreds
/// of operations would all time out and be retried together. Operations are admitted in order of arrival. Thread-safe.
/// </summary>
/// <param name="getLimit">Returns the constant number of concurrent operations for a node.</param>
internal sealed class AdmissionQueue(Func<PeerId, int> getLimit)
{
    private readonly Lock _lock = new();

    // The first getLimit(node) operations of a queue are admitted, and the rest wait. The number of open groups or consumers bounds each queue.
    private readonly Dictionary<PeerId, OrderedDictionary<object, Action>> _queues = [];

    /// <summary>
    /// Queues an operation unless it is queued already, and returns whether it is admitted. If not, <paramref name="onAdmitted"/> is called
    /// later. In both cases, the caller must call <see cref="Remove"/>.
    /// </summary>
    public bool TryAdmit(PeerId node, object operation, Action onAdmitted)
    {
        lock (_lock)
        {
            if (!_queues.TryGetValue(node, out var queue))
                _queues[node] = queue = [];
            queue.TryAdd(operation, onAdmitted);
            return queue.IndexOf(operation) < getLimit(node);
        }
    }

    public void Remove(PeerId node, object operation)
    {
        Action? admitNext = null;
        lock (_lock)
        {
            if (!_queues.TryGetValue(node, out var queue))
                return;
            var (index, limit) = (queue.IndexOf(operation), getLimit(node));
            if (queue.Remove(operation) && index < limit && queue.Count >= limit)
                admitNext = queue.GetAt(limit - 1).Value;
            if (queue.Count == 0)
                _queues.Remove(node);
        }

        admitNext?.Invoke();
    }
}
