using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>What has come of the questions to a node.</summary>
/// <param name="Patience">For so long a question may be without an answer.</param>
internal sealed record Reach(TimeSpan Patience)
{
    /// <summary>Even a clear no is not believed sooner: a node that leaves closes its doors before others hear its goodbye.</summary>
    private static readonly TimeSpan Shortest = TimeSpan.FromSeconds(1);

    /// <summary>The first answer needs a connection, and perhaps a process that has just started.</summary>
    private static readonly TimeSpan FirstTime = TimeSpan.FromSeconds(1.5);

    /// <summary>When the first question was asked that has no answer; null = all have.</summary>
    public TimeSpan? AskedAt { get; private init; }

    /// <summary>When the last answer came.</summary>
    public TimeSpan? HeardAt { get; private init; }

    /// <summary>Whether that was that it tells no figures.</summary>
    public bool IsMute { get; private init; }

    private Silence Why { get; init; }

    public Reach Asking(TimeSpan now) => AskedAt is null ? this with { AskedAt = now } : this;

    public Reach Heard(TimeSpan now, bool isMute = false) => new(Patience) { HeardAt = now, IsMute = isMute };

    /// <summary>An attempt has failed. One that learns nothing does not undo what an earlier one has learnt.</summary>
    public Reach Failed(Silence why) => why == Silence.NoAnswer || AskedAt is null ? this : this with { Why = why };

    /// <summary>Why the node counts as silent; null = it does not.</summary>
    public Silence? SilenceAt(TimeSpan now) =>
        now - AskedAt >= (Why != Silence.NoAnswer ? Shortest : HeardAt is null ? Patience + FirstTime : Patience) ? Why : null;
}
