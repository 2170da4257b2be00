using Mosaik.Groups.Protocol.Calls;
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

    /// <summary>One cancellation or one long call says nothing about a backlog.</summary>
    private const int MinEvidence = 4;

    private const int SampleCount = 32;

    private readonly LinkedList<RoutedCall> _calls = [];
    private readonly TimeSpan[] _durations = new TimeSpan[SampleCount];
    private readonly OverloadDetector _overload = new(); // permits shedding; more patient calls are exempt
    private (TimeSpan Usual, TimeSpan Needed)? _estimates;
    private (TimeSpan ExceededTimeout, long Cancellations) _backlog; // decides the order, until the queue is empty
    private long _bytes, _durationCount, _waitedStreak;

    public IReadOnlyCollection<RoutedCall> Calls => _calls;

    public RoutedCall? Oldest => _calls.First?.Value;

    /// <summary>The 90th percentile of the last successful attempts, and the time that a call needs, which is less if many calls are short.</summary>
    public (TimeSpan Usual, TimeSpan Needed) Durations => _estimates ??= EstimateDurations();

    /// <summary>Returns the call to start or shed next, which is at one end of the queue. A predicted timeout only changes the order.</summary>
    public LinkedListNode<RoutedCall>? GetNext(TimeSpan now) =>
        _calls is { First.Value: var oldest, Last.Value: var newest } && oldest.Deadline < newest.Deadline && !IsTooLate(oldest, now)
        && (oldest.Timeout <= _backlog.ExceededTimeout || (_waitedStreak >= MinEvidence && LacksTime(oldest, now) && !LacksTime(newest, now)))
            ? _calls.Last
            : _calls.First;

    /// <summary>Queues a call, unless the queue is full. A retry has no <paramref name="maxCalls"/>: it always fits, and goes ahead of the others.</summary>
    public bool TryAdd(RoutedCall call, int? maxCalls)
    {
        if (maxCalls is not null && (_calls.Count >= maxCalls || _bytes + call.Request.Length > MaxBytes))
            return false;
        call.QueueNode = maxCalls is null && _backlog.ExceededTimeout == TimeSpan.Zero ? _calls.AddFirst(call) : _calls.AddLast(call);
        _bytes += call.Request.Length;
        return true;
    }

    public void ReplaceRequest(RoutedCall call, byte[] request)
    {
        _bytes += call.QueueNode is null ? 0 : request.Length - call.Request.Length;
        call.Request = request;
    }

    public void Remove(RoutedCall call)
    {
        _calls.Remove(call.QueueNode!); // the call is waiting
        call.QueueNode = null;
        _bytes -= call.Request.Length;
        if (_calls.Count == 0)
            _backlog = default;
    }

    /// <summary>Whether a call must be shed. That requires proof of overload: an equally patient call of the backlog has timed out.</summary>
    public bool IsTooLate(RoutedCall call, TimeSpan now) => call.Deadline <= now || (IsOverloaded(call) && LacksTime(call, now));

    /// <summary>Records a call that has timed out, was shed or was canceled, before it leaves the queue or its route.</summary>
    public void OnAbandoned(RoutedCall call, bool isCanceled, TimeSpan now)
    {
        var hasWaitedTooLong = call.Route is null ? call == Oldest : OverloadDetector.HasWaitedTooLong(call.StartedAt, call.SentAt, now);
        if (isCanceled && (!hasWaitedTooLong || _calls.Count == 0 || ++_backlog.Cancellations < MinEvidence))
            return;
        if ((hasWaitedTooLong || _calls.Count > 0) && (call.Timeout >= _overload.Patience || !_overload.IsActive(now)))
            _overload.Begin(call.Timeout, now);
        if (hasWaitedTooLong && _calls.Count > 0)
            _backlog.ExceededTimeout = TimeMath.Max(_backlog.ExceededTimeout, call.Timeout);
    }

    public void OnSucceeded(RoutedCall call, TimeSpan now)
    {
        _durations[_durationCount++ % SampleCount] = now - call.SentAt;
        _estimates = null;
        _waitedStreak = call.SentAt > call.StartedAt ? _waitedStreak + 1 : 0;
        if (IsOverloaded(call) && call.HasWaitedLong(call.SentAt)) // the calls of other nodes may wait although this queue is empty
            _overload.Prolong(now + call.Timeout);
    }

    private bool IsOverloaded(RoutedCall call) => call.Timeout <= _overload.Patience && _overload.IsActive(call.StartedAt);

    // A call always gets its attempt if it has hardly waited, or has never had that much time: its caller then expects it to be quicker.
    private bool LacksTime(RoutedCall call, TimeSpan now) => call.HasWaitedLong(now) && call.Deadline - now <= Durations.Needed && call.Timeout > Durations.Needed;

    private (TimeSpan Usual, TimeSpan Needed) EstimateDurations()
    {
        Span<TimeSpan> sorted = stackalloc TimeSpan[(int)Math.Clamp(_durationCount, 1, SampleCount)];
        _durations.AsSpan(0, sorted.Length).CopyTo(sorted);
        sorted.Sort();
        var usual = sorted[(sorted.Length - 1) * 9 / 10];
        return (usual, TimeMath.Min(usual, 4 * sorted[(sorted.Length - 1) / 4]));
    }
}
