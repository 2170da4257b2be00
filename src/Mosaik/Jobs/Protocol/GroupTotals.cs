using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// The name and counters of a consumer group. The samples for computing rates are part of the replicated state, so that the CLI can show
/// rates immediately after it joins.
/// </summary>
internal sealed record GroupTotals
{
    private const long SampleIntervalMs = 30_000;

    /// <summary>The group's name. Empty for the placeholder group that collects jobs until the first consumer group is created.</summary>
    public string Name { get; set; } = "";

    public long Enqueued { get; set; }

    public long Completed { get; set; }

    public long Failed { get; set; }

    /// <summary>The session that received the last job, for round-robin assignment.</summary>
    public ulong LastSession { get; set; }

    public TotalsSample Older { get; set; }

    public TotalsSample Newer { get; set; }

    /// <summary>Takes a new sample of the counters if one is due, so that <see cref="Older"/> stays between 30 and 60 seconds old.</summary>
    public void Sample(long now)
    {
        if (now - Newer.At < SampleIntervalMs)
            return;
        var sample = new TotalsSample(now, Enqueued, Completed, Failed);
        (Older, Newer) = (now - Newer.At < 2 * SampleIntervalMs ? Newer : sample, sample);
    }
}

/// <summary>The counters of a consumer group at one point in time, measured on the queue's replicated clock.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TotalsSample(long At, long Enqueued, long Completed, long Failed);
