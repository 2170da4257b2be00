namespace Mosaik.Jobs.Protocol;

/// <summary>The open calls of a process. Jobs are submitted in the order of their calls, also while the work queue is full.</summary>
/// <param name="maxBytes">The limit of the work queue, which also bounds the calls that wait here.</param>
/// <param name="timeout">How long a call may take.</param>
/// <param name="answered">Receives each call when it has a result.</param>
internal sealed class RequestQueue(long maxBytes, TimeSpan timeout, List<JobRequest> answered)
{
    private const int BatchBytes = 256 * 1024;

    // Remembered ids expire only when a command is applied, so a full queue may have more room than the local replica shows.
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    private readonly LinkedList<JobRequest> _jobs = [], _operations = [];
    private readonly List<JobRequest> _sent = [];
    private long _bytes;
    private TimeSpan? _probeAt;

    public TimeSpan NextDeadline => _sent.Where(static request => request.Result is null).Select(DeadlineInFlight)
        .Append(_jobs.First?.Value.Deadline ?? TimeSpan.MaxValue).Append(_operations.First?.Value.Deadline ?? TimeSpan.MaxValue).Min();

    public void Add(JobRequest request, TimeSpan now)
    {
        if (_bytes == 0)
            _probeAt = null; // no call that found the queue full is still pending
        request.Deadline = now + timeout;
        _bytes += request.Bytes;
        if (request.Operation is null ? request.Bytes > maxBytes || _bytes > Math.Max(maxBytes, 64 * BatchBytes) : _operations.Count >= 64 * JobLimits.BatchItems)
            Answer(request, JobReply.Full);
        else
            (request.Operation is null ? _jobs : _operations).AddLast(request);
    }

    /// <summary>When there is a request to send.</summary>
    public TimeSpan NextSend(JobTableCore table) =>
        _operations.Count > 0 ? TimeSpan.Zero
        : _jobs.First is not { } first ? TimeSpan.MaxValue
        : _probeAt is { } probeAt && table.Bytes + table.BytesOf(first.Value.Job) > maxBytes ? probeAt : TimeSpan.Zero;

    public (NewJob[] Jobs, Operation[] Operations) Take(JobTableCore table, TimeSpan now)
    {
        // The first job is sent even if it does not seem to fit, because only the state machine can decide that.
        var (freeBytes, bytes) = (maxBytes - table.Bytes, 0);
        while (_sent.Count < JobLimits.BatchItems && bytes < BatchBytes && _jobs.First?.Value is { } request)
        {
            freeBytes -= table.BytesOf(request.Job);
            if (freeBytes < 0 && (_sent.Count > 0 || now < _probeAt))
                break;
            bytes += request.Bytes;
            Send(_jobs, request);
        }

        NewJob[] jobs = [.. _sent.Select(static request => request.Job)];
        while (_sent.Count - jobs.Length < JobLimits.BatchItems && _operations.First?.Value is { } request)
            Send(_operations, request);
        return (jobs, [.. _sent.Skip(jobs.Length).Select(static request => request.Operation).OfType<Operation>()]);
    }

    /// <summary>Handles the results of the last <see cref="Take"/>. They are empty if the outcome is unknown.</summary>
    public void OnResults(ReadOnlySpan<int> results, TimeSpan now)
    {
        if (_sent is [{ Operation: null }, ..])
            _probeAt = results.Contains(JobReply.Full) ? now + ProbeInterval : null;
        LinkedListNode<JobRequest>? last = null;
        for (var i = 0; i < _sent.Count; i++)
        {
            var result = i < results.Length ? results[i] : JobReply.Unknown;
            if (result == JobReply.Full && _sent[i].Result is null)
                last = last is null ? _jobs.AddFirst(_sent[i]) : _jobs.AddAfter(last, _sent[i]);
            else
                Answer(_sent[i], result);
        }

        _sent.Clear();
    }

    /// <summary>Makes the timeouts of the waiting calls start no earlier than a time.</summary>
    public void Postpone(TimeSpan start)
    {
        foreach (var waiting in (ReadOnlySpan<LinkedList<JobRequest>>)[_jobs, _operations])
        {
            for (var node = waiting.First; node is not null && node.Value.Deadline < start + timeout; node = node.Next)
                node.Value.Deadline = start + timeout;
        }
    }

    /// <summary>Fails the calls whose deadline has passed.</summary>
    public void Expire(TimeSpan now)
    {
        foreach (var request in _sent)
        {
            if (DeadlineInFlight(request) <= now)
                Answer(request, JobReply.Unknown);
        }

        Expire(_jobs, now, _probeAt is null ? JobReply.NotSubmitted : JobReply.Full);
        Expire(_operations, now, JobReply.NotSubmitted);
    }

    // A request that was sent just before its deadline gets time for the reply, or a full queue would often report an unknown outcome.
    private static TimeSpan DeadlineInFlight(JobRequest request) => request.Deadline + ProbeInterval;

    private void Expire(LinkedList<JobRequest> waiting, TimeSpan now, int result)
    {
        while (waiting.First?.Value is { } request && (request.Deadline <= now || request.IsCanceled))
        {
            waiting.RemoveFirst();
            Answer(request, result);
        }
    }

    private void Send(LinkedList<JobRequest> waiting, JobRequest first)
    {
        waiting.RemoveFirst();
        if (first.IsCanceled)
            Answer(first, JobReply.NotSubmitted);
        else
            _sent.Add(first);
    }

    private void Answer(JobRequest request, int result)
    {
        if (request.Result is not null)
            return;
        request.Result = result;
        _bytes -= request.Bytes;
        answered.Add(request);
    }
}
