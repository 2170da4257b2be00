using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Tracks whether a node responds to status requests. Immutable.</summary>
/// <param name="Timeout">How long a request may remain unanswered.</param>
internal sealed record PollReachability(TimeSpan Timeout)
{
    /// <summary>
    /// The shorter timeout that applies after an explicit error, such as a refused connection. It is not zero, because a node that is
    /// shutting down gracefully refuses connections shortly before its leave notification arrives.
    /// </summary>
    private static readonly TimeSpan FailureTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Extra time for the first response, which needs a handshake with a process that may have just started.</summary>
    private static readonly TimeSpan FirstResponseGrace = TimeSpan.FromSeconds(1.5);

    /// <summary>The time of the oldest unanswered request, or null if there is none.</summary>
    public TimeSpan? PendingSince { get; private init; }

    public TimeSpan? RespondedAt { get; private init; }

    /// <summary>Whether the last response showed that the node does not share its status.</summary>
    public bool HasNoStatus { get; private init; }

    private OutageReason Reason { get; init; } // NoResponse (the default) until an explicit error occurs

    public PollReachability WithRequest(TimeSpan now) => PendingSince is null ? this with { PendingSince = now } : this;

    public PollReachability WithResponse(TimeSpan now, bool hasNoStatus = false) => new(Timeout) { RespondedAt = now, HasNoStatus = hasNoStatus };

    /// <summary>Records a failed attempt. A mere timeout does not overwrite a more specific earlier reason.</summary>
    public PollReachability WithFailure(OutageReason reason) =>
        reason == OutageReason.NoResponse || PendingSince is null ? this : this with { Reason = reason };

    /// <summary>Returns the reason for the outage if a request has timed out by <paramref name="now"/>; otherwise null.</summary>
    public OutageReason? GetOutageReason(TimeSpan now)
    {
        if (PendingSince is not { } pendingSince)
            return null;
        var responseTimeout = RespondedAt is null ? Timeout + FirstResponseGrace : Timeout;
        var timeout = Reason == OutageReason.NoResponse ? responseTimeout : FailureTimeout;
        return now - pendingSince >= timeout ? Reason : null;
    }
}
