using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// Tracks the frames that a consumer has not fully acknowledged, and would therefore miss if the connection closed. The transport
/// acknowledges bytes rather than frames, so this class stores the frame lengths, run-length encoded. The transport's send buffer limits
/// the number of frames.
/// </summary>
internal sealed class InFlightFrames
{
    // A run is a sequence of frames of equal length. The newest run is kept outside the queue, because it can still grow.
    private readonly Queue<(int Length, int Count)> _runs = new();
    private (int Length, int Count) _newestRun;
    private long _startOffset; // the stream offset of the oldest run
    private long _endOffset;
    private long _count;

    public void Add(int length)
    {
        if (length != _newestRun.Length && _newestRun.Count > 0)
        {
            _runs.Enqueue(_newestRun);
            _newestRun = default;
        }

        _newestRun = (length, _newestRun.Count + 1);
        _endOffset += length;
        _count++;
    }

    /// <summary>
    /// Removes the frames that lie within the first <paramref name="acknowledgedBytes"/> bytes of the stream. Returns the count and total
    /// payload size of the remaining frames.
    /// </summary>
    public (long Count, long Bytes) Acknowledge(long acknowledgedBytes)
    {
        while (_runs.TryPeek(out var oldest) && CountAcknowledged(oldest, acknowledgedBytes) == oldest.Count)
            RemoveRun(_runs.Dequeue());

        if (_runs.Count == 0)
        {
            var removedCount = CountAcknowledged(_newestRun, acknowledgedBytes);
            RemoveRun((_newestRun.Length, removedCount));
            _newestRun.Count -= removedCount;
        }

        var frameCount = _count;
        var frameBytes = _endOffset - _startOffset;
        if (_runs.TryPeek(out var partialRun))
        {
            // A queue's head cannot be modified, so this run stays whole, and its acknowledged frames are only left out of the result.
            var acknowledgedCount = CountAcknowledged(partialRun, acknowledgedBytes);
            frameCount -= acknowledgedCount;
            frameBytes -= (long)partialRun.Length * acknowledgedCount;
        }

        return (frameCount, frameBytes - (frameCount * SharedFrame.HeaderLength));
    }

    private int CountAcknowledged((int Length, int Count) run, long acknowledgedBytes) =>
        run.Count == 0 || acknowledgedBytes <= _startOffset ? 0 : (int)Math.Min(run.Count, (acknowledgedBytes - _startOffset) / run.Length);

    private void RemoveRun((int Length, int Count) run)
    {
        _startOffset += (long)run.Length * run.Count;
        _count -= run.Count;
    }
}
