using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Tracks whether a node responds to status requests. Immutable.</summary>
/// <param name="Timeout">How long a request may remain unanswered.</param>
internal sealed record PollReachability(TimeSpan Timeout)
{
    /// <summary>A node counts as slow until it has sent this many prompt responses in a row.</summary>
    private const int PromptResponsesToRecover = 3;

    /// <summary>Traffic of this size and rate can delay a response. Heartbeats, which may also arrive from a hung process, stay far below.</summary>
    private const int MinBulkBytes = 32 * 1024, MinBulkBytesPerSecond = 8 * 1024;

    /// <summary>A response in this range is slow. A later response marks the end of an outage, unless <see cref="Patience"/> covers it.</summary>
    private static readonly TimeSpan MinSlowResponse = TimeSpan.FromSeconds(2), MaxSlowResponse = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The shorter timeout that applies after an explicit error, such as a refused connection. It is not zero, because a node that is
    /// shutting down gracefully refuses connections shortly before its leave notification arrives.
    /// </summary>
    private static readonly TimeSpan FailureTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Extra time for the first response, which needs a handshake with a process that may have just started.</summary>
    private static readonly TimeSpan FirstResponseGrace = TimeSpan.FromSeconds(1.5);

    /// <summary>How long the user is willing to wait for a response before silence counts as an outage.</summary>
    public TimeSpan Patience { get; init; }

    /// <summary>The duration of the node's latest slow response, or null if the node responds promptly.</summary>
    public TimeSpan? SlowResponse { get; private init; }

    /// <summary>Like <see cref="SlowResponse"/>, but includes a request that is still waiting behind bulk traffic.</summary>
    public TimeSpan? Lateness => BusyFor >= MinSlowResponse + Grace ? BusyFor : SlowResponse;

    /// <summary>How long the local process was stalled while the pending request waited. That time says nothing about the node.</summary>
    public TimeSpan LocalStall { get; private init; }

    /// <summary>The time of the oldest unanswered request, or null if there is none.</summary>
    public TimeSpan? PendingSince { get; private init; }

    public TimeSpan? RespondedAt { get; private init; }

    /// <summary>Whether the last response showed that the node does not share its status.</summary>
    public bool HasNoStatus { get; private init; }

    private OutageReason Reason { get; init; } // NoResponse (the default) until an explicit error occurs

    private int PromptResponses { get; init; }

    private (long Bytes, TimeSpan At)? TrafficMark { get; init; }

    private TimeSpan BusyFor { get; init; } // how long the pending request had waited when bulk traffic was last seen

    private TimeSpan Grace => RespondedAt is null ? FirstResponseGrace : TimeSpan.Zero;

    public PollReachability WithRequest(TimeSpan now) => PendingSince is null ? this with { PendingSince = now } : this;

    public PollReachability WithResponse(TimeSpan now, bool hasNoStatus = false)
    {
        var next = new PollReachability(Timeout) { Patience = Patience, RespondedAt = now, HasNoStatus = hasNoStatus };
        var waited = GetWaitingTime(now);
        if (Reason == OutageReason.NoResponse && waited >= MinSlowResponse + Grace && (waited <= MaxSlowResponse || waited <= Patience))
            return next with { SlowResponse = waited };
        return PromptResponses + 1 < PromptResponsesToRecover ? next with { SlowResponse = SlowResponse, PromptResponses = PromptResponses + 1 } : next;
    }

    /// <summary>Records that the local process did not run for <paramref name="stall"/> before <paramref name="now"/>.</summary>
    public PollReachability WithLocalStall(TimeSpan stall, TimeSpan now) => GetOutageReason(now - stall) is not null
        ? this // the outage was established before the stall
        : this with { LocalStall = LocalStall + TimeMath.Min(stall, GetWaitingTime(now)) };

    /// <summary>
    /// Records the total of the bytes that the node has acknowledged or sent. Bulk traffic shows that the node is running, and on a slow link
    /// the pending request waits behind it.
    /// </summary>
    public PollReachability WithTraffic(long totalBytes, TimeSpan now)
    {
        if (TrafficMark is not { } mark || totalBytes < mark.Bytes) // the total falls when a connection closes
            return this with { TrafficMark = (totalBytes, now) };
        var bytes = totalBytes - mark.Bytes;
        if (bytes < MinBulkBytes)
            return this;
        var isBusy = bytes >= MinBulkBytesPerSecond * (now - mark.At).TotalSeconds;
        return this with { TrafficMark = (totalBytes, now), BusyFor = isBusy ? GetWaitingTime(now) : BusyFor };
    }

    /// <summary>Whether the node has been silent for longer than its responses usually take.</summary>
    public bool IsOverdue(TimeSpan now) => GetWaitingTime(now) - BusyFor >= TimeMath.Max(Timeout + Grace, 2 * SlowResponse.GetValueOrDefault());

    /// <summary>Records a failed attempt. A mere timeout does not overwrite a more specific earlier reason.</summary>
    public PollReachability WithFailure(OutageReason reason) =>
        reason == OutageReason.NoResponse || PendingSince is null ? this : this with { Reason = reason };

    /// <summary>Returns the reason for the outage if a request has timed out by <paramref name="now"/>; otherwise null.</summary>
    public OutageReason? GetOutageReason(TimeSpan now)
    {
        if (PendingSince is not { } pendingSince)
            return null;
        var hasTimedOut = Reason == OutageReason.NoResponse ? IsOverdue(now) && GetWaitingTime(now) >= Patience : now - pendingSince >= FailureTimeout;
        return hasTimedOut ? Reason : null;
    }

    private TimeSpan GetWaitingTime(TimeSpan now) => (now - PendingSince - LocalStall) ?? TimeSpan.Zero;
}
