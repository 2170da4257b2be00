namespace Mosaik.Quic.Driver;

/// <summary>A FIFO queue of operations that wait for the same event. Requires the driver lock (<see cref="TurnGate"/>).</summary>
internal sealed class WaitingLine<T>
{
    private readonly LinkedList<DriverOperation<T>> _line = new();

    public bool IsEmpty => _line.Count == 0;

    public void Add(DriverOperation<T> operation)
    {
        operation.BeginWaiting();
        _line.AddLast(operation);
    }

    public void Remove(DriverOperation<T> operation) => _line.Remove(operation);

    /// <summary>Dequeues the oldest operation.</summary>
    public bool TryTake(out DriverOperation<T> operation)
    {
        if (_line.First is not { } first)
        {
            operation = null!; // only when false is returned
            return false;
        }
        operation = first.Value;
        _line.RemoveFirst();
        return true;
    }

    public void EndAllWith(Exception error)
    {
        while (TryTake(out var operation))
            operation.EndWith(error);
    }
}
