using System.Runtime.InteropServices;

namespace Mosaik.Jobs.Protocol;

/// <summary>The name and counters of a consumer group. Rates are replicated state, so that a CLI that has just joined knows them too.</summary>
internal sealed record GroupTotals
{
    private const long SampleIntervalMs = 30_000;

    /// <summary>Empty for the backlog of a queue that has no consumer group yet.</summary>
    public string Name { get; set; } = "";

    public long Enqueued { get; set; }

    public long Completed { get; set; }

    public long Failed { get; set; }

    /// <summary>The session that received the last job, for round-robin assignment.</summary>
    public ulong LastSession { get; set; }

    public TotalsSample Older { get; set; }

    public TotalsSample Newer { get; set; }

    /// <summary>Keeps <see cref="Older"/> between 30 and 60 seconds in the past.</summary>
    public void Sample(long now)
    {
        if (now - Newer.At < SampleIntervalMs)
            return;
        var sample = new TotalsSample(now, Enqueued, Completed, Failed);
        (Older, Newer) = (now - Newer.At < 2 * SampleIntervalMs ? Newer : sample, sample);
    }
}

/// <summary>The counters of a consumer group at an agreed time.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TotalsSample(long At, long Enqueued, long Completed, long Failed);
