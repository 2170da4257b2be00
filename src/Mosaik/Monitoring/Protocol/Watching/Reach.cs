using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Tracks whether a node responds to status requests. Immutable.</summary>
/// <param name="Patience">How long a request may remain unanswered.</param>
internal sealed record Reach(TimeSpan Patience)
{
    /// <summary>
    /// The timeout after an explicit failure. It is not zero, because a leaving node refuses connections before its leave notification
    /// arrives.
    /// </summary>
    private static readonly TimeSpan Shortest = TimeSpan.FromSeconds(1);

    /// <summary>Extra time for the first response, which needs a handshake with a process that may have just started.</summary>
    private static readonly TimeSpan FirstTime = TimeSpan.FromSeconds(1.5);

    /// <summary>The time of the oldest unanswered request, or null if there is none.</summary>
    public TimeSpan? AskedAt { get; private init; }

    /// <summary>The time of the last response.</summary>
    public TimeSpan? HeardAt { get; private init; }

    /// <summary>Whether the last response showed that the node does not share its status.</summary>
    public bool IsMute { get; private init; }

    private Silence Why { get; init; }

    public Reach Asking(TimeSpan now) => AskedAt is null ? this with { AskedAt = now } : this;

    public Reach Heard(TimeSpan now, bool isMute = false) => new(Patience) { HeardAt = now, IsMute = isMute };

    /// <summary>Records a failed attempt. A mere timeout does not overwrite a more specific earlier reason.</summary>
    public Reach Failed(Silence why) => why == Silence.NoAnswer || AskedAt is null ? this : this with { Why = why };

    /// <summary>Returns why the node is considered unresponsive, or null if it is not.</summary>
    public Silence? SilenceAt(TimeSpan now) =>
        now - AskedAt >= (Why != Silence.NoAnswer ? Shortest : HeardAt is null ? Patience + FirstTime : Patience) ? Why : null;
}
