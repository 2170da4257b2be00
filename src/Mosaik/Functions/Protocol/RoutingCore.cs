using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Functions.Protocol;

/// <summary>Selects the handler of each call, and decides whether a call may be sent again (docs/protocol/functions.md#routing).</summary>
internal sealed class RoutingCore
{
    public const long MaxWaitingBytes = 256 * 1024 * 1024;

    /// <summary>Limits the damage of an idempotent request that crashes its handlers.</summary>
    private const int MaxUnknownAttempts = 5;

    public static readonly TimeSpan NearMargin = TimeSpan.FromMilliseconds(10);

    private readonly LinkedList<RoutedCall> _waiting = [];
    private long _waitingBytes, _attemptCount;

    public List<HandlerRoute> Routes { get; } = [];

    public IReadOnlyCollection<RoutedCall> Waiting => _waiting;

    /// <summary>Limits each handler to one call while the first connections open, so that the fastest handler does not get a whole burst.</summary>
    public bool IsWarmingUp { get; set; }

    /// <summary>Assigns a route to a new call, or queues the call. Returns false if the queue is full.</summary>
    public bool TryAdd(RoutedCall call, int maxWaitingCalls)
    {
        if (_waiting.Count == 0 && TryAssign(call))
            return true;
        if (_waiting.Count >= maxWaitingCalls || _waitingBytes + call.Request.Length > MaxWaitingBytes)
            return false;
        call.QueueNode = _waiting.AddLast(call);
        _waitingBytes += call.Request.Length;
        return true;
    }

    /// <summary>Returns the next waiting call that has been assigned a route, or that has no route because every handler is unsuitable.</summary>
    public RoutedCall? TakeNext()
    {
        if (_waiting.Count == 0 || GetNearLimit(call: null) is null)
            return null;
        foreach (var call in _waiting)
        {
            if (!TryAssign(call) && HasSuitableRoute(call))
                continue;
            Dequeue(call);
            return call;
        }

        return null;
    }

    /// <summary>Finishes the current attempt. Returns true if the call has been queued for another attempt.</summary>
    public bool OnReply(RoutedCall call, ReplyStatus status)
    {
        var route = call.Route!; // only an attempt gets a reply
        var hasNotStarted = status is ReplyStatus.NotServed or ReplyStatus.Busy or ReplyStatus.Rejected;
        FinishAttempt(call, route, hasNotStarted);
        if (status == ReplyStatus.Busy && route.Signature is not null)
            route.OfferedSlots = 0;
        if (status == ReplyStatus.Rejected)
            (call.RejectedBy ??= []).Add(route);
        var mayRunAgain = status == ReplyStatus.Interrupted && call.IsIdempotent && call.UnknownAttempts < MaxUnknownAttempts;
        if (!hasNotStarted && !mayRunAgain)
            return false;
        call.QueueNode = _waiting.AddFirst(call);
        _waitingBytes += call.Request.Length;
        return true;
    }

    /// <summary>Whether a call should leave its suspected handler. Other calls keep waiting, because the handler may only be paused.</summary>
    public bool ShouldFailOver(RoutedCall call) =>
        call is { IsIdempotent: true, IsHandlerIdempotent: true } && Routes.Exists(static route => route is { IsAvailable: true, Signature.IsIdempotent: true });

    /// <summary>Removes a call that has timed out or was canceled.</summary>
    public void Abandon(RoutedCall call)
    {
        if (call.Route is { } route)
            FinishAttempt(call, route, hasNotStarted: false);
        else
            Dequeue(call);
    }

    /// <summary>Explains in sentences why calls wait.</summary>
    public IEnumerable<string> DescribeRoutes() => Routes.Count == 0
        ? ["No known node serves the function. Check that a handler runs in this network, with the same name and ticket validators."]
        : Routes.Take(5).Select(static route => $"{route.Peer:N}: " + route switch
        {
            { IsSuspected: true } => "The node does not respond.",
            { Signature: null } => route.Problem ?? "The connection is not open yet.",
            { IsFree: false } => "The handler is at its MaxConcurrentCalls.",
            _ => "The handler is available.",
        });

    private static void FinishAttempt(RoutedCall call, HandlerRoute route, bool hasNotStarted)
    {
        call.Route = null;
        route.Running--;
        Invariant.Holds(route.Running >= 0);
        if (hasNotStarted)
            return;
        call.UnknownAttempts++;
        call.IsIdempotent &= call.IsHandlerIdempotent;
    }

    private static bool IsSuitable(HandlerRoute route, RoutedCall call) => route.Signature is { } handler
        && call.Request.Length <= handler.MaxMessageBytes
        && (call.UnknownAttempts == 0 || handler.IsIdempotent)
        && call.RejectedBy?.Contains(route) != true;

    private bool HasSuitableRoute(RoutedCall call) => Routes.Exists(route => route.IsNew || IsSuitable(route, call));

    private bool CanSend(HandlerRoute route, RoutedCall? call) =>
        route.IsFree && !(IsWarmingUp && route.Running > 0) && (call is null || IsSuitable(route, call));

    /// <summary>Returns the longest round-trip time that is as good as that of the nearest free handler, or null if no handler is free.</summary>
    private TimeSpan? GetNearLimit(RoutedCall? call)
    {
        TimeSpan? nearest = null;
        foreach (var route in Routes)
        {
            if (CanSend(route, call))
                nearest = TimeMath.Earliest(nearest, route.Rtt);
        }

        return nearest + nearest + NearMargin;
    }

    private bool TryAssign(RoutedCall call)
    {
        var nearLimit = GetNearLimit(call);
        HandlerRoute? best = null;
        foreach (var route in Routes)
        {
            if (route.Rtt <= nearLimit && CanSend(route, call)
                && (best is null || (route.Running, route.LastAttempt).CompareTo((best.Running, best.LastAttempt)) < 0))
            {
                best = route;
            }
        }

        if (best is null)
            return false;
        best.Running++;
        best.OfferedSlots--;
        best.LastAttempt = ++_attemptCount;
        call.Route = best;
        call.IsHandlerIdempotent = best.Signature is { IsIdempotent: true };
        return true;
    }

    private void Dequeue(RoutedCall call)
    {
        _waiting.Remove(call.QueueNode!); // the call is waiting
        call.QueueNode = null;
        _waitingBytes -= call.Request.Length;
    }
}
