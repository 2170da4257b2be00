using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// A write or query that the <see cref="CallRetrier"/> resubmits after a leader change. The token identifies the call to the Raft core, and
/// the payload holds its serialized commands or query.
/// </summary>
internal abstract class RetriedCall(object token, ReadOnlyMemory<byte>[] payload, TimeSpan calledAt, RetrySettings settings)
{
    private readonly TimeSpan _timeout = settings.Timeout; // negative means no timeout
    private readonly Func<ReadOnlyMemory<byte>[]>? _rebuildPayload = settings.Rebuild;
    private ReadOnlyMemory<byte>[] _payload = payload;
    private bool _hasStartedWaiting;

    public object Token => token;

    public ReadOnlySpan<ReadOnlyMemory<byte>> Payload => _payload;

    public RetryPolicy Policy { get; } = settings.Policy;

    /// <summary>Whether the commands would take effect twice if both sides of a partition executed them and later merged their writes.</summary>
    public bool IsCumulative { get; } = settings.IsCumulative;

    /// <summary>Whether the call must not be resubmitted, for example because its caller has canceled it.</summary>
    public abstract bool IsAbandoned { get; }

    /// <summary>
    /// A callback that runs before each retry. It returns null to allow the retry, or the reason why the current members cannot accept the
    /// commands.
    /// </summary>
    public Func<OfflineReason?>? GetRetryBlocker { get; set; }

    /// <summary>The order in which the calls were made. Writes are retried in this order.</summary>
    public long SequenceNumber { get; set; }

    public RetryPhase Phase { get; set; }

    /// <summary>The failure to report if the call is not retried again.</summary>
    public CommandFailure Failure { get; set; } = new(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);

    /// <summary>Whether any attempt may have been appended to a leader's log.</summary>
    public bool WasSent { get; set; }

    /// <summary>
    /// Any attempt can only have been appended after this log index, so the search for the call in a new leader's log starts there.
    /// The value is <see cref="ulong.MaxValue"/> before the first attempt.
    /// </summary>
    public ulong IndexLowerBound { get; set; } = ulong.MaxValue;

    /// <summary>The term of the last attempt.</summary>
    public Term Term { get; set; }

    /// <summary>The indices that the leader has assigned to the last attempt, if it has reported them.</summary>
    public LogRange? AssignedRange { get; set; }

    /// <summary>The time at which the call stops waiting for a leader and fails.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    public void ReplacePayload(ReadOnlyMemory<byte>[] payload) => _payload = payload;

    /// <summary>Serializes the commands again before a retry, so that a batch can omit canceled operations.</summary>
    public void RebuildPayload() => _payload = _rebuildPayload?.Invoke() ?? _payload;

    /// <summary>Called before each attempt.</summary>
    public virtual void OnSubmitting()
    {
    }

    /// <summary>Starts the timeout when the call first has to wait. Time spent queued while earlier calls progressed does not count.</summary>
    /// <param name="stalledSince">The time since which no call has succeeded.</param>
    public void StartWaiting(TimeSpan stalledSince)
    {
        var start = calledAt > stalledSince ? calledAt : stalledSince;
        if (!_hasStartedWaiting && _timeout >= TimeSpan.Zero && _timeout < TimeSpan.MaxValue - start)
            Deadline = start + _timeout;
        _hasStartedWaiting = true;
    }

    /// <summary>Extends the deadline if necessary, so that the timeout starts no earlier than <paramref name="start"/>.</summary>
    public void ExtendDeadline(TimeSpan start)
    {
        if (Deadline != TimeSpan.MaxValue && Deadline - _timeout < start)
            Deadline = _timeout < TimeSpan.MaxValue - start ? start + _timeout : TimeSpan.MaxValue;
    }
}

internal enum RetryPhase : byte
{
    /// <summary>The call waits for a leader.</summary>
    Waiting,

    /// <summary>The call is in flight in the Raft core.</summary>
    Submitted,

    /// <summary>The leader failed, and it is unknown whether it appended the call's commands.</summary>
    InDoubt,

    Completed,
}
