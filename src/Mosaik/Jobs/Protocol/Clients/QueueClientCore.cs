using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Services.Protocol.Sessions;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol.Clients;

/// <summary>
/// The session of a client, which uses a work queue without a replica (docs/protocol/jobs.md#clients). The session orders, batches and times
/// out calls. One batch is in flight, and it keeps its number until a member has reported its results.
/// </summary>
/// <remarks>Jobs and queries wait separately, so that jobs that wait for space never block a cancellation.</remarks>
/// <param name="sessionId">A random id.</param>
/// <param name="admission">The client's settings for new jobs.</param>
/// <param name="maxWaitingBytes">The maximum total size of the calls that have no result yet.</param>
/// <param name="timeout">The timeout of a call.</param>
internal sealed class QueueClientCore(ulong sessionId, AdmissionSettings admission, long maxWaitingBytes, TimeSpan timeout)
{
    // Each retry in a full queue adds an entry to the log, so the pauses grow.
    private static readonly TimeSpan MinFullPause = TimeSpan.FromMilliseconds(20), MaxFullPause = TimeSpan.FromSeconds(1);

    private SessionCore<ClientCall>? _batchSource; // the calls from which the batch in flight was taken
    private CommandNumber _number = new(sessionId, Number: 0, After: 0);
    private ulong _position;
    private int _unansweredCount; // the transmissions of the batch that a member may have proposed
    private bool _wereJobsLast;
    private long _waitingBytes, _freeBytes = long.MaxValue;
    private string? _fullMessage; // set while the jobs wait for space
    private TimeSpan _fullPause, _retryAt, _batchStartedAt;
    private ClientReply? _refusal; // set while calls are being refused

    /// <summary>The calls that have just got their result. The driver clears the list.</summary>
    public List<ClientCall> CompletedCalls { get; } = [];

    public bool HasCalls => _waitingBytes > 0;

    /// <summary>Whether a caller still waits for the batch in flight.</summary>
    public bool IsBatchAwaited => _batchSource?.BuildBatch(static _ => true, noOp: false).Contains(true) == true;

    /// <summary>The time at which the jobs that wait for space are sent again, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public TimeSpan RetryAt => Jobs.WaitingCount > 0 ? _retryAt : TimeSpan.MaxValue;

    private SessionCore<ClientCall> Jobs => field ??= new(Fail);

    private SessionCore<ClientCall> Queries => field ??= new(Fail);

    public void Submit(ClientCall call, TimeSpan now)
    {
        (call.StartedAt, call.Timeout) = (now, timeout);
        if (!HasCalls)
            (_fullMessage, _fullPause, _retryAt) = (null, TimeSpan.Zero, TimeSpan.Zero);
        _waitingBytes += call.Bytes;
        if (_waitingBytes > maxWaitingBytes)
            Complete(call, new(JobReply.Full));
        else
            (call.Job is null ? Queries : Jobs).Add(call);
    }

    /// <summary>Whether a new job must be refused because of overload.</summary>
    public bool MustRefuseJob(TimeSpan now) => Jobs.MustRefuse(now);

    /// <summary>Fails the calls that have timed out, and returns the next deadline.</summary>
    public TimeSpan Expire(TimeSpan now) => Min(Jobs.ExpireRequests(now), Queries.ExpireRequests(now));

    /// <summary>
    /// Handles a failed attempt to reach any member. If all members have refused this client, its calls fail and the result is true. Otherwise
    /// the calls wait for the next attempt.
    /// </summary>
    public bool OnUnreachable(ClientReply failure)
    {
        _fullMessage = null; // a timeout now has another cause
        if (failure.Status == ClientStatus.Offline)
            return false;
        _refusal = failure;
        Expire(TimeSpan.MaxValue);
        _refusal = null;
        return true;
    }

    /// <summary>Handles a member's first reply. The member may lag, so its position never lowers the known position.</summary>
    public void OnConnected(ClientReply welcome) => _position = Math.Max(_position, welcome.Position);

    /// <summary>Returns the request to send, which repeats the batch in flight if there is one. Returns null if nothing is due.</summary>
    public ClientRequest? TakeRequest(TimeSpan now)
    {
        if (!IsBatchAwaited)
        {
            FinishBatch(static (_, _) => { });
            var hasBatch = _wereJobsLast ? TryStartQueries() || TryStartJobs(now) : TryStartJobs(now) || TryStartQueries();
            if (!hasBatch)
                return null;
            _number = new(sessionId, _number.Number + 1, _position);
            _batchStartedAt = now;
        }

        _unansweredCount++;
        return new(
            _number, admission, Jobs.BuildBatch(static call => new ClientJob(call.Job), noOp: default),
            Queries.BuildBatch(static call => call.Query, noOp: new(ClientVerb.Poll, "")));
    }

    /// <summary>Handles the final reply to <paramref name="request"/>. Returns false if the client must turn to another member.</summary>
    public bool OnReply(ClientRequest request, ClientReply reply, TimeSpan now)
    {
        if (reply.Status == ClientStatus.Done)
            return TryApplyResults(request, reply, now);
        if (reply.Status >= ClientStatus.Offline)
            _unansweredCount--;
        if (reply.Status is ClientStatus.QuotaExceeded or ClientStatus.UpgradePending) // the other members would answer alike
        {
            _refusal = reply;
            FinishBatch((call, _) => Fail(call, OfflineOutcome.Unknown));
            _refusal = null;
            return true;
        }

        if (_unansweredCount == 0)
            FinishBatch(static (_, _) => { }); // the calls wait again, so that a timeout reports them as not submitted
        return false;
    }

    private bool TryApplyResults(ClientRequest request, ClientReply reply, TimeSpan now)
    {
        if (reply.Results.Length != request.Jobs.Length + request.Queries.Length)
            return false;

        // The reply to a command is current, so it may lower the position, as it must after the queue was restored from a backup.
        _position = reply.Position;
        var maxBytes = Math.Min(admission.MaxBytes, reply.MaxBytes);
        _freeBytes = maxBytes - reply.Bytes;
        if (request.Jobs.Length > 0)
        {
            _fullMessage = FindError(JobReply.Full);
            _fullPause = _fullMessage is null ? TimeSpan.Zero : Min(MaxFullPause, Max(MinFullPause, 2 * _fullPause));
            _retryAt = now + _fullPause;
            Jobs.OnBatchExecuted(_batchStartedAt, now);
        }

        FinishBatch((call, i) =>
        {
            // A job that does not fit stays incomplete, and so returns to the front of the waiting jobs, unless it could never fit.
            var result = reply.Results[i];
            if (result.Code != JobReply.Full || call.Job is null || call.Bytes > maxBytes)
                Complete(call, result.Code < 0 ? result with { Error = FindError(result.Code) } : result);
        });
        return true;

        string? FindError(int code) => Array.FindIndex(reply.Results, result => result.Code == code) is >= 0 and var i ? reply.Results[i].Error ?? "" : null;
    }

    private bool TryStartJobs(TimeSpan now)
    {
        if (RetryAt > now)
            return false;

        // All jobs of a batch need the same feature level, so that a refused activation fails only the jobs that need it.
        var (bytes, requiresLevelTwo) = (0L, false);
        while (Jobs.BatchCount < JobLimits.MaxBatchItems && bytes < RequestQueue.MaxBatchBytes && Jobs.SkipCanceled() is { Job: { } job } call)
        {
            if (Jobs.BatchCount > 0 && (bytes + call.Bytes > _freeBytes || job.RequiresLevelTwo() != requiresLevelTwo))
                break;
            requiresLevelTwo = job.RequiresLevelTwo();
            bytes += call.Bytes;
            Jobs.MoveNextToBatch();
        }

        return TryUseBatchOf(Jobs);
    }

    private bool TryStartQueries()
    {
        while (Queries is { BatchCount: < ClientRequest.MaxQueries, WaitingCount: > 0 })
            Queries.MoveNextToBatch();
        return TryUseBatchOf(Queries);
    }

    private bool TryUseBatchOf(SessionCore<ClientCall> calls)
    {
        if (calls.BatchCount == 0)
            return false;
        (_batchSource, _wereJobsLast) = (calls, calls == Jobs);
        return true;
    }

    private void FinishBatch(Action<ClientCall, int> complete)
    {
        _batchSource?.CompleteBatch(complete);
        (_batchSource, _unansweredCount) = (null, 0);
    }

    // SessionCore reports every call of a batch as unknown. That is true only while a member may have proposed the batch.
    private void Fail(ClientCall call, OfflineOutcome outcome)
    {
        if (call.IsCompleted)
            return;
        call.Refusal = _refusal;
        if (outcome == OfflineOutcome.Unknown && _unansweredCount > 0 && (call.Job is not null || call.Query.Verb == ClientVerb.Cancel))
            Complete(call, new(JobReply.Unknown));
        else if (_refusal is null && call.Job is not null && _fullMessage is not null)
            Complete(call, new(JobReply.Full, _fullMessage));
        else
            Complete(call, new(JobReply.NotSubmitted));
    }

    private void Complete(ClientCall call, ClientResult result)
    {
        if (call.IsCompleted)
            return;
        call.Result = result;
        _waitingBytes -= call.Bytes;
        CompletedCalls.Add(call);
    }
}

/// <summary>A call of a client. It holds a job or, if <see cref="Job"/> is null, a query.</summary>
internal class ClientCall : SessionRequest
{
    public PreparedJob? Job { get; init; }

    public ClientQuery Query { get; init; }

    /// <summary>The result, or null while the call is pending.</summary>
    public ClientResult? Result { get; set; }

    /// <summary>The reply that has made the call fail before its timeout, or null.</summary>
    public ClientReply? Refusal { get; set; }

    public override bool IsCompleted => Result is not null;

    public int Bytes => JobLimits.OverheadBytes + (Job?.Body.Length ?? 0);
}
