using Mosaik.Primitives;

namespace Mosaik.Functions.Protocol;

/// <summary>The calls of one function that wait for a handler (docs/protocol/functions.md#overload).</summary>
/// <remarks>
/// The oldest call goes first, so that later calls cannot starve a burst. Under overload, that order would start every call just before its
/// deadline. The newest call therefore goes first from the moment a wait has proved too long, until the queue is empty.
/// </remarks>
internal sealed class CallQueue
{
    public const long MaxBytes = 256 * 1024 * 1024;

    /// <summary>An application may cancel a call for any reason, so one cancellation is no sign of overload.</summary>
    private const int CancellationsPerTimeout = 4;

    private const int SampleCount = 32;

    private readonly LinkedList<RoutedCall> _calls = [];
    private readonly TimeSpan[] _durations = new TimeSpan[SampleCount];
    private TimeSpan? _usualDuration;
    private TimeSpan _exceededTimeout; // the longest timeout that has proved too short; more patient calls keep their turn
    private long _bytes, _durationCount;
    private int _cancellationCount;

    public IReadOnlyCollection<RoutedCall> Calls => _calls;

    public RoutedCall? Oldest => _calls.First?.Value;

    /// <summary>The 90th percentile of the durations of the last successful attempts, or zero if there are none.</summary>
    public TimeSpan UsualDuration => _usualDuration ??= ComputeUsualDuration();

    /// <summary>The call whose turn it is. It is at one end of the queue.</summary>
    public LinkedListNode<RoutedCall>? Next =>
        _calls is { First.Value: var oldest, Last.Value: var newest } && oldest.Timeout <= _exceededTimeout && oldest.Deadline < newest.Deadline
            ? _calls.Last
            : _calls.First;

    public bool TryAdd(RoutedCall call, int maxCalls)
    {
        if (_calls.Count >= maxCalls || _bytes + call.Request.Length > MaxBytes)
            return false;
        call.QueueNode = _calls.AddLast(call);
        _bytes += call.Request.Length;
        return true;
    }

    /// <summary>Queues a call for another attempt, ahead of the others.</summary>
    public void Return(RoutedCall call)
    {
        call.QueueNode = _exceededTimeout > TimeSpan.Zero ? _calls.AddLast(call) : _calls.AddFirst(call);
        _bytes += call.Request.Length;
    }

    public void Remove(RoutedCall call)
    {
        _calls.Remove(call.QueueNode!); // the call is waiting
        call.QueueNode = null;
        _bytes -= call.Request.Length;
        if (_calls.Count == 0)
            (_exceededTimeout, _cancellationCount) = (TimeSpan.Zero, 0);
    }

    /// <summary>
    /// Whether the wait has left a call less time than calls usually need. A call always gets its attempt if it has hardly waited, or if it has
    /// never had that much time, because its caller then expects it to be quicker than the others.
    /// </summary>
    public bool IsTooLate(RoutedCall call, TimeSpan now) => call.HasWaitedLong(now) && call.Deadline - now <= UsualDuration && call.Timeout > UsualDuration;

    /// <summary>Records that a call has failed because of its wait.</summary>
    public void OnWaitedTooLong(RoutedCall call, bool isCanceled)
    {
        if (_calls.Count > 0 && (!isCanceled || ++_cancellationCount >= CancellationsPerTimeout))
            _exceededTimeout = TimeMath.Max(_exceededTimeout, call.Timeout);
    }

    public void OnSucceeded(TimeSpan duration)
    {
        _durations[_durationCount++ % SampleCount] = duration;
        _usualDuration = null;
    }

    private TimeSpan ComputeUsualDuration()
    {
        Span<TimeSpan> sorted = stackalloc TimeSpan[(int)Math.Min(_durationCount, SampleCount)];
        _durations.AsSpan(0, sorted.Length).CopyTo(sorted);
        sorted.Sort();
        return sorted.IsEmpty ? TimeSpan.Zero : sorted[(sorted.Length - 1) * 9 / 10];
    }
}
