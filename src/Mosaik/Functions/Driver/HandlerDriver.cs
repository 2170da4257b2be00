using Mosaik.Functions.Protocol;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>Admits and drains the calls of one handler. Members that do not acquire <see cref="FunctionServer.Lock"/> require it.</summary>
internal abstract class HandlerDriver(FunctionServer server, UniqueId id, string name, FunctionCodecs codecs, LinkAuthorizer authorizer, HandlerOptions options)
{
    public const string NotServedText = "The node does not serve the function.", StandbyText = "The node is not the leader of the handler's group.";

    private readonly List<IncomingCall> _calls = [];
    private readonly RecentCalls _recentCalls = new();
    private readonly Completion _drained = new(server.Context.Scheduler), _earlierCallsFinished = new(server.Context.Scheduler);
    private HashSet<IncomingCall>? _earlierCalls; // those that were running when the handler began to drain
    private bool _isLocalOnly, _hasDrainTimedOut;
    private TimeSpan? _drainDeadline;
    private long _servedCount, _failedCount, _refusedCount, _countedBytes;

    public FunctionsContext Context => server.Context;

    public UniqueId Id => id;

    public string Name => name;

    public FunctionCodecs Codecs => codecs;

    public LinkAuthorizer Authorizer => authorizer;

    public HandlerOptions Options => options;

    public AdmissionCore<CallerBinding> Admission { get; } = new(options.MaxConcurrentCalls);

    public List<CallerBinding> Bindings { get; } = [];

    public CancellationToken Leadership => options.GetLeadershipToken?.Invoke() ?? CancellationToken.None;

    protected FunctionMetrics Metrics { get; } = new(server.Context, name, "handler", "ok", "error", "failed", "canceled", "refused");

    /// <summary>Drains several handlers. Their running calls may call each other, so local calls are accepted until those calls have finished.</summary>
    public static async Task StopAllAsync(IReadOnlyList<HandlerDriver> handlers, CancellationToken cancellationToken)
    {
        await Task.WhenAll(handlers.Select(handler => handler.FinishRunningCallsAsync(cancellationToken))).ConfigureAwait(false);
        await Task.WhenAll(handlers.Select(handler => handler.StopAsync(cancellationToken).AsTask())).ConfigureAwait(false);
    }

    public bool Serves(PeerId caller) => !Admission.IsStopping && (!_isLocalOnly || caller == Context.LocalId);

    /// <summary>Runs an admitted call and sends its reply. It never throws.</summary>
    public abstract Task RunAsync(IncomingCall call);

    /// <summary>Returns null if the call must be started, and otherwise the reason for its refusal.</summary>
    public ReplyStatus? Admit(IncomingCall call, CallerBinding? binding)
    {
        var isStandby = call.Leadership.IsCancellationRequested || !Serves(call.Caller.Id);
        if (Admission.Admit(binding, isStandby, call.MemoryBytes, call.MemoryBytes > 0 ? Context.RunningMemory : default, call.StartedAt) is { } refusal)
        {
            _refusedCount++;
            Metrics.Count("refused");
            return refusal;
        }

        Context.Budget.RunningCalls.Set(ref _countedBytes, Admission.RunningBytes);
        call.Concurrency = Admission.Running;
        call.Index = _calls.Count;
        _calls.Add(call);
        return null;
    }

    public void SendOffers()
    {
        while (Admission.HasWaitingCallers && Admission.TakeOffer(Admission.IsShortOfMemory ? server.GetCommittedMemory() : default, Context.Now) is { } offer)
            offer.Caller.Session.SendOffer(offer.Caller, offer.Slots);
    }

    public void Tick(TimeSpan now)
    {
        if (Leadership.IsCancellationRequested)
            UnbindAll(StandbyText);
        SendOffers();

        // The caller cancels a call at its deadline. This check covers a caller that has crashed or is partitioned.
        foreach (var call in _calls.Where(call => call.Deadline <= now))
            call.Cancel();
    }

    public void RefuseOtherNodes()
    {
        lock (server.Lock)
        {
            _isLocalOnly = true;
            foreach (var binding in Bindings.FindAll(binding => !Serves(binding.Session.Peer)))
                binding.Session.Unbind(binding, NotServedText);
        }
    }

    /// <summary>Refuses other nodes, and waits for the calls that are already running. The handler still accepts local calls.</summary>
    public Task FinishRunningCallsAsync(CancellationToken cancellationToken)
    {
        RefuseOtherNodes();
        lock (server.Lock)
        {
            _earlierCalls ??= [.. _calls];
            if (_earlierCalls.Count == 0)
                _earlierCallsFinished.TrySetResult();
        }

        return WaitOrInterruptAsync(_earlierCallsFinished, cancellationToken);
    }

    /// <summary>Drains the handler. The token shortens the drain.</summary>
    public async ValueTask StopAsync(CancellationToken cancellationToken)
    {
        lock (server.Lock)
        {
            RefuseAll();
            if (Admission.IsDrained)
                _drained.TrySetResult();
        }

        await WaitOrInterruptAsync(_drained, cancellationToken).ConfigureAwait(false);
        server.Remove(this);
    }

    /// <summary>Cancels the running calls and replies to them, without waiting for a handler that ignores its token.</summary>
    public void Interrupt()
    {
        RefuseAll();
        Interrupt(_calls);
        _earlierCallsFinished.TrySetResult();
        _drained.TrySetResult();
    }

    public HandlerSnapshot GetSnapshot()
    {
        lock (server.Lock)
        {
            return new HandlerSnapshot(
                id, name, codecs.Signature.Format, codecs.Signature.IsIdempotent, Leadership.IsCancellationRequested, options.MaxConcurrentCalls,
                Admission.Running, _servedCount, _failedCount, _refusedCount);
        }
    }

    public CallActivity ReadActivity() => _recentCalls.Read(Context.Now);

    public void LogFailure(IncomingCall call, Exception error)
    {
        lock (server.Lock)
            _recentCalls.OnError(error.GetType().Name, Context.Now);
        if (Context.LogLimiter.ShouldLog($"failure {name} {error.GetType().Name}", out var suppressed))
            FunctionsLog.HandlerFailed(Context.Logger, error, name, call.Caller.Id, suppressed);
    }

    public void LogRejection(PeerId caller, string reason)
    {
        if (Context.LogLimiter.ShouldLog($"rejection {name}", out var suppressed))
            FunctionsLog.CallerRejected(Context.Logger, name, caller, SettingText.EscapeAndTruncate(reason, FunctionWire.MaxTextBytes), suppressed);
    }

    protected void Finish(IncomingCall call, CallReply reply)
    {
        var outcome = reply.Status switch { ReplyStatus.Response => "ok", ReplyStatus.Error => "error", ReplyStatus.Interrupted => "canceled", _ => "failed" };
        Metrics.OnFinished(outcome, call.StartedAt);
        var now = Context.Now;
        int? loweredLimit = null;
        bool isAlone;
        lock (server.Lock)
        {
            _calls[^1].Index = call.Index;
            _calls[call.Index] = _calls[^1];
            _calls.RemoveAt(_calls.Count - 1);
            if (reply.HasValue)
                _servedCount++;
            else
                _failedCount++;
            _recentCalls.OnFinished(call.StartedAt, hasFailed: !reply.HasValue, now);
            if (reply.Status is ReplyStatus.Interrupted or ReplyStatus.Rejected)
                _recentCalls.OnError(reply.Status == ReplyStatus.Rejected ? "A request could not be decoded." : "A call was canceled.", now);
            Admission.OnFinished(call.MemoryBytes);
            Context.Budget.RunningCalls.Set(ref _countedBytes, Admission.RunningBytes);
            if (!call.IsCanceled && reply.HasValue)
                Admission.Limit.OnSucceeded(call.StartedAt, call.Concurrency, now);
            else
                Admission.Limit.OnFailed(call.StartedAt, now);
            if (call.IsCanceled && Admission.Limit.OnAbandoned(call.StartedAt, now))
                loweredLimit = Admission.Limit.Value;
            call.Completion?.TrySetResult(reply);
            call.Session?.EnqueueReply(call, reply);
            isAlone = call.Session is { IsIdle: true };
            if (call.MemoryBytes > 0)
                server.OfferFreedMemory(this);
            SendOffers();
            if (_earlierCalls?.Remove(call) == true && _earlierCalls.Count == 0)
                _earlierCallsFinished.TrySetResult();
            if (Admission.IsDrained)
                _drained.TrySetResult();
        }

        call.Session?.Flush(isAlone);
        if (loweredLimit is { } limit && Context.LogLimiter.ShouldLog($"limit {name}", out _))
            FunctionsLog.ConcurrencyLimited(Context.Logger, name, limit);
    }

    private static void Interrupt(IEnumerable<IncomingCall> calls)
    {
        var reply = CallReply.Explain(ReplyStatus.Interrupted, "The handler stopped before the call had finished.");
        foreach (var call in calls)
        {
            call.Cancel();
            call.Completion?.TrySetResult(reply);
            call.Session?.EnqueueReply(call, reply);
            call.Session?.Flush(isAlone: false);
        }
    }

    private async Task WaitOrInterruptAsync(Completion completion, CancellationToken cancellationToken)
    {
        TimeSpan remaining;
        lock (server.Lock)
            remaining = (_drainDeadline ??= Context.Now + options.DrainTimeout) - Context.Now;
        using var deadline = new Deadline(Context.TimeProvider, remaining, "Draining", cancellationToken: cancellationToken);
        try
        {
            await completion.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            if (!Interlocked.Exchange(ref _hasDrainTimedOut, true))
                FunctionsLog.DrainTimedOut(Context.Logger, name, GetSnapshot().Running);
            lock (server.Lock)
            {
                // Until the handler stops, requests and services that are still running may call it locally.
                if (Admission.IsStopping)
                    Interrupt();
                else
                    Interrupt(_calls.Where(call => _earlierCalls?.Contains(call) == true));
                _earlierCallsFinished.TrySetResult();
            }
        }
    }

    private void RefuseAll()
    {
        if (!Admission.IsStopping)
            Context.Discovery.Driver.Local.Change(entry => entry.RemoveFunction(Context.TimeProvider.GetUtcNow(), id));
        Admission.Stop();
        UnbindAll(NotServedText);
    }

    private void UnbindAll(string reason)
    {
        while (Bindings is [.., var binding])
            binding.Session.Unbind(binding, reason);
    }
}
