namespace Mosaik.Quic.Driver;

/// <summary>A FIFO queue of operations that wait for the same event. The caller must hold the <see cref="DriverLock"/>.</summary>
internal sealed class OperationQueue<T>
{
    private readonly LinkedList<DriverOperation<T>> _operations = new();

    public bool IsEmpty => _operations.Count == 0;

    public void Add(DriverOperation<T> operation)
    {
        operation.BeginWaiting();
        _operations.AddLast(operation);
    }

    public void Remove(DriverOperation<T> operation) => _operations.Remove(operation);

    public bool TryDequeue(out DriverOperation<T> operation)
    {
        if (_operations.First is not { } first)
        {
            operation = null!; // only when false is returned
            return false;
        }
        operation = first.Value;
        _operations.RemoveFirst();
        return true;
    }

    public void FailAll(Exception error)
    {
        while (TryDequeue(out var operation))
            operation.SetException(error);
    }
}
