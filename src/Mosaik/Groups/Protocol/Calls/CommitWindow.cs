using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// Limits how fast a backlog of writes in flight grows (docs/protocol/groups.md#the-commit-window). A write in flight cannot be recalled, so on
/// a slow link it would be executed long after its caller has left. The excess waits in the call queue instead, where canceled calls are dropped,
/// until the <see cref="LoadShedder"/> has detected the overload.
/// </summary>
/// <remarks>
/// The window is unlimited until a commit takes much longer than the fastest one. It is then reduced once, and only grows afterwards. A window that
/// kept the latency constant would starve if other nodes cause the backlog, or if the commits themselves have become slower.
/// </remarks>
internal sealed class CommitWindow
{
    private const long MinBytes = 16 * 1024;
    private const int MaxSamples = 256;

    /// <summary>The permitted latency grows by one second in this many.</summary>
    private const int GrowthDivisor = 4;

    private static readonly TimeSpan QueueingTime = TimeSpan.FromMilliseconds(200), SampleInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The limit is lifted after this time without a backlog.</summary>
    private static readonly TimeSpan CalmTime = TimeSpan.FromSeconds(2);

    private readonly Queue<Sample> _samples = new();
    private long _completedBytes;
    private TimeSpan _baseLatency = TimeSpan.MaxValue;
    private TimeSpan _sampledAt, _backlogSeenAt;
    private TimeSpan? _reducedAt; // null while the window is unlimited
    private (TimeSpan At, TimeSpan Latency, long InFlightBytes)? _firstResult; // of the first sample that has completed since then

    /// <summary>No further call is submitted while this many bytes are in flight.</summary>
    public long LimitBytes { get; private set; } = long.MaxValue;

    public bool IsLimited => _reducedAt is not null;

    // Twice the base latency keeps a long link full.
    private TimeSpan TargetLatency => (2 * _baseLatency) + QueueingTime;

    /// <summary>Records that calls were submitted. <paramref name="inFlightBytes"/> includes them.</summary>
    public void OnSubmitted(long inFlightBytes, TimeSpan now)
    {
        // The window cannot wait until the late commit completes, because its notice may be queued behind the backlog too.
        if (!IsLimited && _baseLatency != TimeSpan.MaxValue && _samples.TryPeek(out var oldest) && now - oldest.SubmittedAt > 1.5 * TargetLatency)
            (_reducedAt, _backlogSeenAt, LimitBytes) = (now, now, MinBytes);
        if (_samples.Count > 0 && (now - _sampledAt < SampleInterval || _samples.Count == MaxSamples))
            return;
        _samples.Enqueue(new Sample(now, inFlightBytes, _completedBytes + inFlightBytes));
        _sampledAt = now;
    }

    /// <summary>Records that bytes are no longer in flight.</summary>
    public void OnCompleted(long bytes, TimeSpan now)
    {
        _completedBytes += bytes;
        while (_samples.TryPeek(out var sample) && sample.EndOffset <= _completedBytes)
            Adjust(_samples.Dequeue(), now);
    }

    private void Adjust(in Sample sample, TimeSpan now)
    {
        var latency = TimeMath.Max(now - sample.SubmittedAt, TimeSpan.FromTicks(1));
        _baseLatency = TimeMath.Min(_baseLatency, latency);
        if (_reducedAt is not { } reducedAt)
            return;

        // If twice the bytes take equally long, the cause is a longer path or a slower disk. Samples that complete together prove nothing.
        var first = _firstResult ??= (now, latency, sample.InFlightBytes);
        var hasLatencyChanged = sample.SubmittedAt <= reducedAt && sample.InFlightBytes >= 2 * first.InFlightBytes
            && now - first.At >= QueueingTime / 2 && (latency - first.Latency).Duration() <= first.Latency / 10;
        if (hasLatencyChanged)
            _baseLatency = latency;
        else if (latency > TargetLatency / 2)
            _backlogSeenAt = now;

        // Commits keep their order, so the group has committed all the bytes of the sample within its latency.
        var permittedLatency = TargetLatency + ((now - reducedAt) / GrowthDivisor);
        LimitBytes = Math.Max(LimitBytes, (long)(sample.InFlightBytes * (permittedLatency / latency)));
        if (hasLatencyChanged || now - _backlogSeenAt > CalmTime)
            (_reducedAt, _firstResult, LimitBytes) = (null, null, long.MaxValue);
    }

    /// <summary>The bytes that were in flight at one time. They are complete when the total of completed bytes reaches the end offset.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Sample(TimeSpan SubmittedAt, long InFlightBytes, long EndOffset);
}
