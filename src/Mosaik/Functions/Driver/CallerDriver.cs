using System.Globalization;
using Mosaik.Functions.Driver.Rust;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <summary>
/// Sends a node's calls of one function as <see cref="RoutingCore"/> decides. Members that do not acquire <see cref="FunctionClient.Lock"/>
/// require it. A driver is active from its first use until it has been idle for some minutes.
/// </summary>
internal sealed partial class CallerDriver(FunctionClient client, CallerKey key, string name, FunctionCodecs codecs)
{
    private readonly RoutingCore _core = new();
    private readonly List<OutgoingCall> _calls = [];
    private readonly RecentCalls _recentCalls = new();
    private long _succeededCount, _failedCount, _countedBytes;
    private (long Count, TimeSpan LastAt) _failureStreak;

    public FunctionClient Client => client;

    public FunctionsContext Context => client.Context;

    public CallerKey Key => key;

    public string Name => name;

    public FunctionCodecs Codecs => codecs;

    public FunctionMetrics Metrics { get; } = new(client.Context, name, "caller", "ok", "error", "failed", "canceled", "not_started", "unknown");

    // A call without a known handler keeps the usual timeout under a debugger, so that it reports the mistake soon.
    private bool MayHitBreakpoint => Context.Node.IsDebugged
        && (Context.Discovery.Driver.Local.Entry.HasFunction(key.Id) || Context.Discovery.Driver.State.HandlersByFunction.ContainsKey(key.Id));

    public ValueTask<CallReply> CallAsync(byte[] request, CallerOptions options, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        OutgoingCall call;
        OutboundSession? session;
        bool isAlone;
        lock (client.Lock)
        {
            var active = client.Activate(this);
            SendsBinary = active.SendsBinary;
            call = new OutgoingCall(active, ConvertIfNeeded(request), !options.HasTimeout && MayHitBreakpoint ? TimeSpan.FromMinutes(30) : options.Timeout);
            session = call.Caller.Add(call, options.MaxWaitingCalls);
            isAlone = session is { IsAlone: true };
        }

        session?.Flush(isAlone);
        call.Result.Token = cancellationToken;
        call.Result.RegisterCancellation();
        return call.Result.Task;
    }

    public void Cancel(OutgoingCall call, CancellationToken token)
    {
        lock (client.Lock)
        {
            if (!call.IsPending)
                return;
            var reason = DescribeWait(call);
            Abandon(call, Context.Now);
            Fail(call, "canceled", WaitReasons.CreateCanceled(reason, token));
            Dispatch();
        }
    }

    /// <summary>Handles the result of a call's current attempt. The application may resume on this thread when the calling method next awaits.</summary>
    public void OnReply(OutgoingCall call, CallReply reply)
    {
        var route = (CallerRoute)call.Route!; // the call has an attempt
        call.Attempt = default;
        call.RustAttempt = null;
        if (!reply.HasValue && reply.Body.Length > 0)
            call.Problem = $"{route.Peer:N}: {FunctionWire.DecodeText(reply.Body)}";
        var wasBusy = route.OfferedSlots == 0;
        var now = Context.Now;
        if (_core.OnReply(call, reply.Status, now))
        {
            if (!wasBusy && route.OfferedSlots == 0)
            {
                route.Session?.Send(FunctionFrameKind.Wait, route.BindingId);
                if (call.Request.Length > FunctionWire.MaxInlineBytes)
                    route.Session?.RerouteUnsentCalls(route); // the handler would refuse them too, after their upload
            }
        }
        else if (reply.HasValue)
        {
            _succeededCount++;
            _failureStreak = default;
            _recentCalls.OnFinished(call.StartedAt, hasFailed: false, now);
            Remove(call, reply.Status == ReplyStatus.Response ? "ok" : "error");
            call.Result.SucceedAndRunNext(reply);
        }
        else if (reply.Status == ReplyStatus.Failed)
        {
            var isTransient = reply.Detail == ReplyDetail.Transient;
            _recentCalls.OnError("A handler has failed.", now);
            Fail(call, "failed", new FunctionException($"The call of '{name}' has failed. {call.Problem}", CallOutcome.Failed, isTransient));
        }
        else
        {
            FailWithoutResult(call, "was interrupted", reason: null);
        }

        Dispatch();
    }

    public void OnOffer(CallerRoute route, int slots)
    {
        route.OfferedSlots = slots;
        Dispatch();
        if (route.OfferedSlots == 0 && _core.Waiting.Count > 0)
        {
            route.Session?.Send(FunctionFrameKind.Wait, route.BindingId);
            return;
        }

        if (route.OfferedSlots == slots)
            route.Session?.Send(FunctionFrameKind.Decline, route.BindingId);
        route.OfferedSlots = null;
    }

    public void OnHandlerSuspected(OutgoingCall call)
    {
        if (!_core.ShouldFailOver(call))
            return;
        CancelAttempt(call);
        OnReply(call, CallReply.Explain(ReplyStatus.Interrupted, "The node does not respond."));
    }

    public CallerSnapshot GetSnapshot()
    {
        var handlers = _core.Routes.Count(static route => route.IsAvailable);
        var waiting = _core.Waiting.Count;
        var problem = handlers == 0 ? WaitReasons.Join(_core.DescribeRoutes()) : null;
        return new CallerSnapshot(key.Id, name, handlers, waiting, _calls.Count - waiting, _succeededCount, _failedCount, problem)
        {
            RecentFailures = Context.Now - _failureStreak.LastAt < TimeSpan.FromMinutes(1) ? _failureStreak.Count : 0,
            OldestWait = waiting == 0 ? TimeSpan.Zero : Context.Now - _core.Waiting.Min(static call => call.StartedAt),
            Activity = _recentCalls.Read(Context.Now) with
            {
                Avoided = [.. from route in _core.Routes let reason = route.ReasonToAvoid where reason is not null select (route.Peer, reason.GetValueOrDefault())],
            },
        };
    }

    public void Close()
    {
        lock (client.Lock)
        {
            while (_calls is [.., var call])
            {
                Abandon(call, Context.Now);
                Fail(call, "canceled", new NetworkClosedException(Context.Node.Failure));
            }
        }

        _conditions?.Close(reason: null, () => new NetworkClosedException(Context.Node.Failure));
    }

    /// <summary>Starts the attempt that the core has assigned, and returns the session to flush.</summary>
    private static OutboundSession? Send(OutgoingCall call, CallerRoute route, TimeSpan now)
    {
        if (route.Session is { } session)
            session.EnqueueCall(call, route.BindingId, call.Deadline - now);
        else
            RustCaller.Start(call, route);
        return route.Session;
    }

    private OutboundSession? Add(OutgoingCall call, int maxWaitingCalls)
    {
        _usedAt = call.StartedAt;
        call.Index = _calls.Count;
        _calls.Add(call);
        Metrics.OnStarted();
        client.ScheduleTick(call.Deadline);
        if (!TryCountBytes(call))
        {
            var reason = $"This node's unfinished calls use {Context.PendingMemory}. Make fewer calls concurrently, or raise the memory limit of the process.";
            FailWithoutResult(call, "was refused, because its request does not fit in memory", reason);
        }
        else if (!_core.TryAdd(call, maxWaitingCalls))
        {
            var limits = $"MaxWaitingCalls is {maxWaitingCalls}, and their requests are limited to {CallQueue.MaxBytes >> 20} MiB";
            FailWithoutResult(call, $"was refused, because {_core.Waiting.Count} calls already wait ({limits})", DescribeWait(call));
        }

        if (call.Route is CallerRoute route)
            return Send(call, route, call.StartedAt);
        Dispatch();
        return null;
    }

    /// <summary>Counts a request until its call is removed. Returns whether the request fits, which a node's only request always does.</summary>
    private bool TryCountBytes(OutgoingCall call)
    {
        if (CallMemory.GetPendingBytes(call.Request.Length) is not (> 0 and var bytes))
            return true;
        Context.Budget.PendingCalls.Set(ref _countedBytes, _countedBytes + bytes);
        return Context.PendingMemory is var memory && (memory.FreeBytes >= 0 || memory.UsedBytes == bytes);
    }

    private void Dispatch()
    {
        while (_core.Waiting.Count > 0 && Context.Now is var now && _core.TakeNext(now, out var isShed) is OutgoingCall call)
        {
            if (call.Route is CallerRoute route)
            {
                Send(call, route, now)?.Flush(isAlone: false);
            }
            else if (isShed)
            {
                var (waited, needed) = ((now - call.StartedAt).TotalSeconds, _core.Durations.Needed.TotalSeconds);
                var what = string.Create(
                    CultureInfo.InvariantCulture, $"timed out after waiting {waited:0.###} of {call.Timeout.TotalSeconds:0.###} s, because calls need {needed:0.###} s");
                FailWithoutResult(call, what, "No handler was free in time. Add replicas, or raise MaxConcurrentCalls or the caller's Timeout.");
            }
            else
            {
                var reason = call.Problem is null ? $"The request of {call.Request.Length} bytes exceeds the MaxMessageBytes of the handlers." : null;
                FailWithoutResult(call, "has no handler that can accept it", reason, isTransient: call.Outcome == CallOutcome.Unknown);
            }
        }
    }

    private void Expire(OutgoingCall call, TimeSpan now)
    {
        var reason = DescribeWait(call);
        Abandon(call, now);
        FailWithoutResult(call, string.Create(CultureInfo.InvariantCulture, $"timed out after {call.Timeout.TotalSeconds:0.###} s"), reason);
    }

    private string DescribeWait(OutgoingCall call) => call.Route switch
    {
        null => WaitReasons.Join(_core.DescribeRoutes()),
        { IsSuspected: true } route => $"The call was sent to {route.Peer:N}, which does not respond.",
        var route => $"The handler on {route.Peer:N} has not replied.",
    };

    private void Abandon(OutgoingCall call, TimeSpan now)
    {
        if (CancelAttempt(call))
        {
            call.Problem = "The request was still queued behind other large requests.";
            _core.OnReply(call, ReplyStatus.NotServed, now);
        }

        _core.Abandon(call, now);
    }

    /// <summary>Cancels the current attempt, if there is one. Returns true if the attempt's request was never sent.</summary>
    private bool CancelAttempt(OutgoingCall call)
    {
        var isUnsent = call.Attempt is ({ } session, var id) && session.Cancel(id);
        if (call.RustAttempt is { } cancellation)
            Context.Tasks.Start(() => Waiting.NodeWork.CancelForApplicationAsync(cancellation));
        call.Attempt = default;
        call.RustAttempt = null;
        return isUnsent;
    }

    private void FailWithoutResult(OutgoingCall call, string what, string? reason, bool isTransient = true)
    {
        var (label, outcome) = call.Outcome == CallOutcome.NotStarted
            ? ("not_started", "The call has not started.")
            : ("unknown", "Its outcome is unknown: the call may have run.");
        var message = WaitReasons.Join($"The call of '{name}' {what}.", outcome, call.Problem, reason);
        _recentCalls.OnError($"A call {what}.", Context.Now);
        Fail(call, label, new FunctionException(message, call.Outcome, isTransient, call.IsIdempotent));
    }

    private void Fail(OutgoingCall call, string outcome, Exception error)
    {
        _failedCount++;
        _recentCalls.OnFinished(call.StartedAt, hasFailed: true, Context.Now);
        if (error is FunctionException || !_core.Routes.Exists(static route => route.IsAvailable)) // a cancellation alone is no fault
            _failureStreak = (_failureStreak.Count + 1, Context.Now);
        Remove(call, outcome);
        call.Result.Fail(error);
    }

    private void Remove(OutgoingCall call, string outcome)
    {
        _calls[^1].Index = call.Index;
        _calls[call.Index] = _calls[^1];
        _calls.RemoveAt(_calls.Count - 1);
        Context.Budget.PendingCalls.Set(ref _countedBytes, _countedBytes - CallMemory.GetPendingBytes(call.Request.Length));
        Metrics.OnFinished(outcome, call.StartedAt);
    }
}
