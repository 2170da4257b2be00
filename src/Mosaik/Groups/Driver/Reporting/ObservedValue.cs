using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>
/// An immutable value with one publisher, which any thread can read or wait on. Every waiter sees every value that is published while it
/// waits. Thread-safe.
/// </summary>
internal sealed class ObservedValue<T>(T initialValue, TaskScheduler scheduler) : IObservedValue
    where T : class
{
    private readonly Lock _lock = new();
    private readonly LinkedList<ValueWaiter> _waiters = [];
    private T _current = initialValue;
    private Exception? _error;

    public TimeProvider Clock { get; init; } = TimeProvider.System;

    public Func<string> Describe { get; set; } = static () => "The group is starting.";

    /// <summary>Logs the application's long waits. Null until the group is published.</summary>
    public GroupWaits? Waits { get; set; }

    public T Current => Volatile.Read(ref _current);

    /// <summary>Publishes a value. A predicate that throws fails only its own waiter.</summary>
    public void Publish(T value)
    {
        lock (_lock)
        {
            Volatile.Write(ref _current, value);
            for (var node = _waiters.First; node is not null;)
            {
                var next = node.Next;
                if (node.Value.TryComplete(value))
                    _waiters.Remove(node);
                node = next;
            }
        }
    }

    /// <summary>
    /// Stops publishing and fails all current waiters. Later waits also fail, unless the last published value satisfies their predicate.
    /// </summary>
    public void Fail(Exception error)
    {
        lock (_lock)
        {
            _error ??= error;
            foreach (var waiter in _waiters)
                waiter.Result.TrySetException(error);
            _waiters.Clear();
        }
    }

    /// <summary>Returns the first value that satisfies a predicate, starting with the current value.</summary>
    public ValueTask<T> WaitAsync(Func<T, bool> predicate, CancellationToken cancellationToken) =>
        WaitAsync(predicate, explainsCancellation: false, cancellationToken);

    /// <summary>Waits like the other overload. An application's wait that is canceled can carry the result of <see cref="Describe"/>.</summary>
    public async ValueTask<T> WaitAsync(Func<T, bool> predicate, bool explainsCancellation, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var waiter = new ValueWaiter(predicate, new Completion<T>(scheduler));
        LinkedListNode<ValueWaiter> node;
        lock (_lock)
        {
            if (predicate(_current))
                return _current;
            if (_error is not null)
                throw _error;
            node = _waiters.AddLast(waiter);
        }

        using var watch = explainsCancellation ? Waits?.Watch() : null;
        try
        {
            return await waiter.Result.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                if (node.List is not null)
                    _waiters.Remove(node);
            }

            if (explainsCancellation)
                throw WaitReasons.CreateCanceled(Describe(), cancellationToken);
            throw;
        }
    }

    private sealed record ValueWaiter(Func<T, bool> Predicate, Completion<T> Result)
    {
        public bool TryComplete(T value)
        {
            try
            {
                return Predicate(value) && Result.TrySetResult(value);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return Result.TrySetException(error);
            }
        }
    }
}
