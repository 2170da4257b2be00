using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Telling;

/// <summary>
/// Tells everybody who wants to know of entries that were taken back. A slow reader misses the oldest ones.
/// </summary>
/// <typeparam name="T">What is told of them.</typeparam>
internal sealed class DivergenceHub<T>(TaskScheduler scheduler)
{
    private const int Backlog = 16;

    private readonly Lock _lock = new();
    private readonly List<Reader> _readers = [];
    private Exception? _ended;

    /// <summary>Begins to read: everything from now on.</summary>
    public Reader Subscribe()
    {
        var reader = new Reader(scheduler);
        lock (_lock)
        {
            if (_ended is null)
                _readers.Add(reader);
            else
                reader.End();
        }

        return reader;
    }

    public void Unsubscribe(Reader reader)
    {
        lock (_lock)
            _readers.Remove(reader);
    }

    public void Post(T divergence)
    {
        lock (_lock)
        {
            foreach (var reader in _readers)
                reader.Post(divergence);
        }
    }

    public void End(Exception reason)
    {
        lock (_lock)
        {
            _ended = reason;
            foreach (var reader in _readers)
                reader.End();
            _readers.Clear();
        }
    }

    /// <summary>One reader.</summary>
    internal sealed class Reader(TaskScheduler scheduler) : EventQueue<T>(Backlog, scheduler);
}
