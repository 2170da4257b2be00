using Mosaik.Waiting;

namespace Mosaik.Functions.Protocol;

/// <summary>Selects the handler of each call, and decides whether a call may be sent again (docs/protocol/functions.md#routing).</summary>
internal sealed class RoutingCore
{
    /// <summary>Limits the damage of an idempotent request that crashes its handlers.</summary>
    private const int MaxUnknownAttempts = 5;

    public static readonly TimeSpan NearMargin = TimeSpan.FromMilliseconds(10);

    /// <summary>How long a call waits for a compatible handler to be discovered, and for the last compatible handler to restart.</summary>
    private static readonly TimeSpan DiscoveryTime = TimeSpan.FromSeconds(3), RestartTime = TimeSpan.FromSeconds(10);

    private readonly CallQueue _queue = new();
    private readonly OutlierDetector _outliers;
    private TimeSpan _restartExpectedUntil;
    private long _attemptCount;

    public RoutingCore() => _outliers = new OutlierDetector(Routes);

    public List<HandlerRoute> Routes { get; } = [];

    public IReadOnlyCollection<RoutedCall> Waiting => _queue.Calls;

    /// <inheritdoc cref="CallQueue.Durations"/>
    public (TimeSpan Usual, TimeSpan Needed) Durations => _queue.Durations;

    /// <summary>Limits each handler to one call while the first connections open, so that the fastest handler does not get a whole burst.</summary>
    public bool IsWarmingUp { get; set; }

    /// <summary>Returns the longest round-trip time that is as good as the given one.</summary>
    public static TimeSpan GetNearLimit(TimeSpan nearest) => nearest + nearest + NearMargin;

    /// <summary>Assigns a route to a new call, or queues the call. Returns false if the queue is full.</summary>
    public bool TryAdd(RoutedCall call, int maxWaitingCalls) =>
        (_queue.Oldest is null && TryAssign(call, RouteRank.Slow, call.StartedAt)) || _queue.TryAdd(call, maxWaitingCalls);

    /// <summary>Gives a pending call its request in another format.</summary>
    public void ReplaceRequest(RoutedCall call, byte[] request) => _queue.ReplaceRequest(call, request);

    /// <summary>
    /// Returns the next waiting call that has been assigned a route. A call without a route must fail: it has too little time left
    /// (<paramref name="isShed"/>), or every handler is unsuitable.
    /// </summary>
    public RoutedCall? TakeNext(TimeSpan now, out bool isShed)
    {
        isShed = false;
        if (_queue.Oldest is not { } oldest)
            return null;
        var overflowRank = oldest.HasWaitedLong(now) ? RouteRank.Unreliable : RouteRank.Slow;
        if (FindNearest(call: null, overflowRank) is null)
            return null;
        var next = _queue.GetNext(now);
        for (var isForward = next == oldest.QueueNode; next is { Value: var call }; next = isForward ? next.Next : next.Previous)
        {
            isShed = _queue.IsTooLate(call, now);
            if (isShed)
                _queue.OnAbandoned(call, isCanceled: false, now);
            else if (!TryAssign(call, overflowRank, now) && HasSuitableRoute(call))
                continue;
            _queue.Remove(call);
            return call;
        }

        return null;
    }

    /// <summary>Finishes the current attempt. Returns true if the call has been queued for another attempt.</summary>
    public bool OnReply(RoutedCall call, ReplyStatus status, TimeSpan now)
    {
        var route = call.Route!; // only an attempt gets a reply
        var hasNotStarted = status is ReplyStatus.NotServed or ReplyStatus.Busy or ReplyStatus.Rejected;
        FinishAttempt(call, route, hasNotStarted);
        if (!hasNotStarted)
            Learn(call, route, status, now);
        route.Health.OnAnswered(isRefusal: hasNotStarted);
        if (status == ReplyStatus.Busy && route.Signature is not null)
            route.OfferedSlots = 0;
        if (status == ReplyStatus.Rejected)
            (call.RejectedBy ??= []).Add(route);
        var mayRunAgain = status == ReplyStatus.Interrupted && call.IsIdempotent && call.UnknownAttempts < MaxUnknownAttempts;
        return (hasNotStarted || mayRunAgain) && _queue.TryAdd(call, maxCalls: null);
    }

    /// <summary>Whether a call should leave its suspected handler. Other calls keep waiting, because the handler may only be paused.</summary>
    public bool ShouldFailOver(RoutedCall call) =>
        call is { IsIdempotent: true, IsHandlerIdempotent: true } && Routes.Exists(static route => route is { IsAvailable: true, Signature.IsIdempotent: true });

    /// <summary>Removes a call that has timed out or was canceled.</summary>
    public void Abandon(RoutedCall call, TimeSpan now)
    {
        _queue.OnAbandoned(call, isCanceled: now < call.Deadline, now);
        if (call.Route is not { } route)
        {
            _queue.Remove(call);
            return;
        }

        FinishAttempt(call, route, hasNotStarted: false);
        if (now - call.SentAt > Durations.Usual) // a call that had less time says nothing about its handler
            Learn(call, route, ReplyStatus.Interrupted, now);
    }

    /// <summary>Compares the handlers, and schedules their probes. Call it several times per second.</summary>
    public void Review(TimeSpan now)
    {
        _outliers.Review(Durations.Usual, lacksCapacity: _queue.Oldest?.HasWaitedLong(now) == true, now, _attemptCount);
        if (Routes.Exists(static route => route.IsAvailable))
            _restartExpectedUntil = now + RestartTime;
    }

    /// <summary>Whether a call should stop waiting, because every known handler has refused this caller's types or format.</summary>
    public bool LacksCompatibleHandler(RoutedCall call, TimeSpan now) => call.Route is null && now - call.StartedAt >= DiscoveryTime
        && now >= _restartExpectedUntil && Routes.Count > 0 && Routes.TrueForAll(static route => route.IsIncompatible);

    /// <summary>Explains in sentences why calls wait.</summary>
    public IEnumerable<string> DescribeRoutes() => Routes.Count == 0
        ? ["No known node serves the function. Check that a handler runs in this network, with the same name and ticket validators."]
        : Routes.Take(5).Select(static route => $"{route.Peer:N}: " + route switch
        {
            { IsSuspected: true } => "The node does not respond.",
            { Signature: null } => route.Problem ?? "The connection is not open yet.",
            { Health.IsEjected: true } => "The handler has failed more calls than the others.",
            { IsFree: false } => "The handler is at its MaxConcurrentCalls, or is overloaded or short of memory.",
            _ => "The handler is available.",
        });

    private static void FinishAttempt(RoutedCall call, HandlerRoute route, bool hasNotStarted)
    {
        call.Route = null;
        route.Running--;
        Invariant.Holds(route.Running >= 0);
        if (route.Running == 0)
            route.Health.OnAnswered(isRefusal: false);
        if (hasNotStarted)
            return;
        call.UnknownAttempts++;
        call.IsIdempotent &= call.IsHandlerIdempotent;
    }

    private static bool IsSuitable(HandlerRoute route, RoutedCall call) => route.Signature is { } handler
        && call.Request.Length <= handler.MaxMessageBytes
        && (call.UnknownAttempts == 0 || handler.IsIdempotent)
        && call.RejectedBy?.Contains(route) != true;

    private static bool IsBetter(HandlerRoute route, HandlerRoute other) =>
        (route.Running, route.IsInOtherZone, route.LastAttempt).CompareTo((other.Running, other.IsInOtherZone, other.LastAttempt)) < 0;

    private void Learn(RoutedCall call, HandlerRoute route, ReplyStatus status, TimeSpan now)
    {
        if (status is ReplyStatus.Response or ReplyStatus.Error)
        {
            route.Health.OnSucceeded(call.SentAt, isTypedError: status == ReplyStatus.Error, _outliers.SlowLevel, now);
            _queue.OnSucceeded(call, now);
            return;
        }

        route.Health.OnFailed(call.SentAt, _attemptCount);
        Review(now); // a handler that fails at once would get many calls before the next regular review
    }

    private bool HasSuitableRoute(RoutedCall call) => Routes.Exists(route => route.IsNew || IsSuitable(route, call));

    private bool CanSend(HandlerRoute route) => route.IsFree && !(IsWarmingUp && route.Running > 0);

    /// <summary>
    /// Returns the nearest of the free handlers with the best rank. Returns null if the call should wait for a busy handler with a better rank,
    /// because the rank of the free handlers is worse than <paramref name="overflowRank"/>.
    /// </summary>
    private HandlerRoute? FindNearest(RoutedCall? call, RouteRank overflowRank)
    {
        HandlerRoute? nearest = null;
        var (bestRank, nearestRank) = (RouteRank.Failing, RouteRank.Failing);
        foreach (var route in Routes)
        {
            if (!route.IsAvailable || (call is not null && !IsSuitable(route, call)))
                continue;
            var rank = route.Health.GetRank(_attemptCount);
            bestRank = rank < bestRank ? rank : bestRank;
            if (CanSend(route) && (nearest is null || rank < nearestRank || (rank == nearestRank && route.Rtt < nearest.Rtt)))
                (nearest, nearestRank) = (route, rank);
        }

        return nearestRank <= overflowRank || nearestRank == bestRank ? nearest : null;
    }

    private HandlerRoute? Select(RoutedCall call, RouteRank overflowRank)
    {
        if (_outliers.Unexplored is { } unexplored && CanSend(unexplored) && IsSuitable(unexplored, call))
        {
            _outliers.OnExplored();
            return unexplored;
        }

        if (FindNearest(call, overflowRank) is not { } nearest)
            return null;
        var (rank, nearLimit) = (nearest.Health.GetRank(_attemptCount), GetNearLimit(nearest.Rtt));
        HandlerRoute? best = null;
        foreach (var route in Routes)
        {
            if ((best is null || IsBetter(route, best)) && route.Rtt <= nearLimit && route.Health.GetRank(_attemptCount) == rank && CanSend(route) && IsSuitable(route, call))
                best = route;
        }

        return best;
    }

    private bool TryAssign(RoutedCall call, RouteRank overflowRank, TimeSpan now)
    {
        if (Select(call, overflowRank) is not { } route)
            return false;
        route.Running++;
        route.OfferedSlots--;
        route.LastAttempt = ++_attemptCount;
        route.Health.OnSent(now, _attemptCount);
        call.Route = route;
        call.SentAt = now;
        call.IsHandlerIdempotent = route.Signature is { IsIdempotent: true };
        return true;
    }
}
