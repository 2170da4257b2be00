using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// The name and counters of a consumer group. The samples for computing rates are part of the replicated state, so that the CLI can show
/// rates immediately after it joins.
/// </summary>
internal sealed record ConsumerGroupCounters
{
    private const long SampleIntervalMs = 30_000;

    /// <summary>The group's name. Empty for the placeholder group that collects jobs until the first consumer group is created.</summary>
    public string Name { get; set; } = "";

    public long EnqueuedCount { get; set; }

    public long CompletedCount { get; set; }

    public long FailedCount { get; set; }

    /// <summary>The session of the worker process that received the last job, for round-robin assignment.</summary>
    public ulong LastAssignedSession { get; set; }

    public CounterSnapshot OlderSample { get; set; }

    public CounterSnapshot NewerSample { get; set; }

    /// <summary>Takes a new sample of the counters if one is due, so that <see cref="OlderSample"/> stays between 30 and 60 seconds old.</summary>
    public void SampleIfDue(long nowMs)
    {
        if (nowMs - NewerSample.TakenAt < SampleIntervalMs)
            return;
        var sample = new CounterSnapshot(nowMs, EnqueuedCount, CompletedCount, FailedCount);
        var isLastSampleRecent = nowMs - NewerSample.TakenAt < 2 * SampleIntervalMs;
        OlderSample = isLastSampleRecent ? NewerSample : sample; // after an idle period, the measurement restarts
        NewerSample = sample;
    }
}

/// <summary>The counters of a consumer group at one point in time, in milliseconds on the queue's replicated clock.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CounterSnapshot(long TakenAt, long EnqueuedCount, long CompletedCount, long FailedCount);
