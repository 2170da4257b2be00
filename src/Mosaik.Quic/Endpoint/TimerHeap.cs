using Mosaik.Quic.Connection;

namespace Mosaik.Quic.Endpoint;

/// <summary>
/// An indexed binary min-heap of connection deadlines. Updating a deadline takes O(log n) and does not allocate. Ties are ordered by
/// connection number.
/// </summary>
internal sealed class TimerHeap
{
    private readonly List<QuicConnectionCore> _heap = [];

    public int Count => _heap.Count;

    public TimeSpan? EarliestDeadline => Count == 0 ? null : _heap[0].Bookkeeping.Deadline;

    /// <summary>The connection with the earliest deadline. The heap must not be empty.</summary>
    public QuicConnectionCore EarliestConnection => Count > 0 ? _heap[0] : throw new InvalidOperationException(
        "The timer heap is empty.");

    /// <summary>Sets a connection's deadline. A null deadline removes the connection from the heap.</summary>
    public void SetDeadline(QuicConnectionCore connection, TimeSpan? deadline)
    {
        if (connection.Bookkeeping.Deadline == deadline)
            return;
        if (deadline is null)
        {
            Remove(connection);
            return;
        }
        if (connection.Bookkeeping.Deadline is null)
        {
            connection.Bookkeeping.HeapIndex = Count;
            _heap.Add(connection);
        }
        connection.Bookkeeping.Deadline = deadline;
        SiftUp(connection.Bookkeeping.HeapIndex);
        SiftDown(connection.Bookkeeping.HeapIndex);
    }

    private void Remove(QuicConnectionCore connection)
    {
        var index = connection.Bookkeeping.HeapIndex;
        connection.Bookkeeping.Deadline = null;
        var last = _heap[^1];
        _heap.RemoveAt(Count - 1);
        if (ReferenceEquals(last, connection))
            return;
        Place(last, index);
        SiftUp(index);
        SiftDown(last.Bookkeeping.HeapIndex);
    }

    private void SiftUp(int index)
    {
        var connection = _heap[index];
        while (index > 0)
        {
            var parent = (index - 1) / 2;
            if (!IsBefore(connection, _heap[parent]))
                break;
            Place(_heap[parent], index);
            index = parent;
        }
        Place(connection, index);
    }

    private void SiftDown(int index)
    {
        var connection = _heap[index];
        while (true)
        {
            var child = 2 * index + 1;
            if (child >= Count)
                break;
            if (child + 1 < Count && IsBefore(_heap[child + 1], _heap[child]))
                child++;
            if (!IsBefore(_heap[child], connection))
                break;
            Place(_heap[child], index);
            index = child;
        }
        Place(connection, index);
    }

    private void Place(QuicConnectionCore connection, int index)
    {
        _heap[index] = connection;
        connection.Bookkeeping.HeapIndex = index;
    }

    private static bool IsBefore(QuicConnectionCore left, QuicConnectionCore right)
    {
        var a = left.Bookkeeping.Deadline.GetValueOrDefault();
        var b = right.Bookkeeping.Deadline.GetValueOrDefault();
        return a < b || (a == b && left.Id < right.Id);
    }
}
