using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The frames of a subscription that its consumer has not acknowledged whole: what it misses if the connection ends now. The transport
/// counts bytes, so their lengths are kept, as runs of equal ones. What a transport holds bounds them.
/// </summary>
internal sealed class FramesUnderWay
{
    private readonly Queue<(int Length, int Count)> _runs = new();
    private (int Length, int Count) _newest;
    private long _begin; // of the oldest run, in bytes of the stream
    private long _end;
    private long _count;

    /// <summary>A frame follows the others.</summary>
    public void Add(int length)
    {
        if (length != _newest.Length && _newest.Count > 0)
        {
            _runs.Enqueue(_newest);
            _newest = default;
        }

        _newest = (length, _newest.Count + 1);
        _end += length;
        _count++;
    }

    /// <summary>Forgets what lies within the first <paramref name="acknowledged"/> bytes; returns the other frames and their payload.</summary>
    public (long Count, long Bytes) Acknowledge(long acknowledged)
    {
        while (_runs.TryPeek(out var oldest) && ArrivedOf(oldest, acknowledged) == oldest.Count)
            Forget(_runs.Dequeue());

        // A queue lets nobody change its first element: that run stays whole, and what has arrived of it is left out below.
        var run = _runs.Count > 0 ? _runs.Peek() : _newest;
        run.Count = ArrivedOf(run, acknowledged);
        if (_runs.Count == 0)
        {
            Forget(run);
            _newest.Count -= run.Count;
            run.Count = 0;
        }

        var count = _count - run.Count;
        return (count, _end - _begin - ((long)run.Length * run.Count) - (count * SharedFrame.HeaderLength));
    }

    private int ArrivedOf((int Length, int Count) run, long acknowledged) =>
        run.Count == 0 || acknowledged <= _begin ? 0 : (int)Math.Min(run.Count, (acknowledged - _begin) / run.Length);

    private void Forget((int Length, int Count) run)
    {
        _begin += (long)run.Length * run.Count;
        _count -= run.Count;
    }
}
