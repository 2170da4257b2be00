using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's queue of linearizable reads (strong queries) in Majority mode, using Raft's ReadIndex. A read is answered once a quorum has
/// responded to a heartbeat round that started after the read arrived, and all entries committed by then are applied
/// (docs/protocol/groups.md#strong-queries).
/// </summary>
/// <remarks>
/// A round is one numbered heartbeat. The leader first sends it only to the fastest quorum: the voters that responded first to earlier
/// rounds. If they are slow, it broadcasts a round to all members. A read is either local or was forwarded by another member, its sender.
/// Available mode has no rounds, and queues reads only while a new leader applies the entries of earlier terms.
/// </remarks>
/// <param name="step">Provides the current time, and collects the results of local reads.</param>
/// <param name="log">Executes the queries on the state machine.</param>
internal sealed class QueuedReads(StepContext step, RaftLog log)
{
    private const int MaxReadsPerPeer = 4096;
    private const int MaxReads = 65_536;

    /// <summary>How long a read waits for the fastest quorum before the leader broadcasts a round.</summary>
    public static readonly TimeSpan FastestQuorumTimeout = TimeSpan.FromMilliseconds(10);

    // Ordered by arrival, so reads that have been assigned a heartbeat round precede unassigned reads (round 0).
    private readonly List<QueuedRead> _reads = [];

    public int Count => _reads.Count;

    /// <summary>Extends the reads' deadlines on a slow connection, as long as the data queued before them is making progress.</summary>
    public DeadlineExtension DeadlineExtension { get; } = new();

    /// <summary>When the oldest read times out.</summary>
    public TimeSpan Deadline => _reads.Count > 0 ? DeadlineExtension.Apply(_reads[0].Deadline) : TimeSpan.MaxValue;

    public void Add(QueuedRead read)
    {
        var isOverLimit = _reads.Count >= MaxReads
            || (read.Sender is not null && _reads.Count >= MaxReadsPerPeer && _reads.Count(r => r.Sender == read.Sender) >= MaxReadsPerPeer);
        if (isOverLimit)
            Fail(read);
        else
            _reads.Add(read);
    }

    /// <summary>Returns when the next broadcast is due. Only reads newer than the last broadcast round need another broadcast.</summary>
    public TimeSpan GetBroadcastDeadline(ulong broadcastRound)
    {
        var deadline = TimeSpan.MaxValue;
        for (var i = _reads.Count - 1; i >= 0 && _reads[i].Round > broadcastRound; i--)
            deadline = _reads[i].AssignedAt + FastestQuorumTimeout;
        return deadline;
    }

    /// <summary>
    /// Assigns the upcoming round to the new reads, and returns whether any read waits for it. A forwarded read is answered immediately if
    /// its sender was in the leader's term and the two form a quorum, because the read itself then confirms the leadership.
    /// </summary>
    public bool AssignRound(ulong round, ProgressTracker progress)
    {
        // The reads that must wait are compacted in place, into the range from start to end.
        var start = _reads.FindLastIndex(static read => read.Round != 0) + 1;
        var end = start;
        for (var i = start; i < _reads.Count; i++)
        {
            if (_reads[i] is { IsConfirmedBySender: true, Sender: { } sender } && progress.FormsQuorumWith(sender.Member))
                Respond(_reads[i]);
            else
                _reads[end++] = _reads[i] with { Round = round, AssignedAt = step.Now };
        }

        _reads.RemoveRange(end, _reads.Count - end);
        return end > start;
    }

    /// <summary>Answers the reads whose round a quorum has confirmed.</summary>
    public void Respond(ProgressTracker progress)
    {
        if (_reads.Count == 0 || _reads[0].Round == 0)
            return;
        var confirmedRound = progress.ConfirmedRound;
        var completedCount = 0;

        // A query follows all known commits, so the state is at least as new as when the round started.
        while (completedCount < _reads.Count && _reads[completedCount].Round != 0 && _reads[completedCount].Round <= confirmedRound)
            Respond(_reads[completedCount++]);
        _reads.RemoveRange(0, completedCount);
    }

    /// <summary>Answers all reads without a round, in Available mode.</summary>
    public void RespondToAll()
    {
        foreach (var read in _reads)
            Respond(read);
        _reads.Clear();
    }

    public void Respond(QueuedRead read)
    {
        if (log.MustDeferQuery())
            Defer(read);
        else
            Execute(read);
    }

    public void FailExpired()
    {
        var expiredCount = 0;
        while (expiredCount < _reads.Count && DeadlineExtension.Apply(_reads[expiredCount].Deadline) <= step.Now)
            Fail(_reads[expiredCount++]);
        _reads.RemoveRange(0, expiredCount);
    }

    /// <summary>Fails all reads, because this node has lost leadership.</summary>
    public void Fail()
    {
        foreach (var read in _reads)
            Fail(read);
    }

    /// <summary>Redirects the local reads to the successor after a leadership transfer.</summary>
    public void RedirectAll()
    {
        foreach (var read in _reads)
        {
            if (read.Token is { } token)
                step.Effects.QueryCompletions.Add(QueryCompletion.Redirected(token));
        }
    }

    /// <summary>Drops the reads that arrived over a bond (the connection to one member).</summary>
    public void DropForwardedBy(BondView bond) => _reads.RemoveAll(r => r.Sender == bond);

    private void Defer(QueuedRead read) => log.RunAfterBacklog(() => Execute(read), read.Query.Length);

    private void Execute(QueuedRead read)
    {
        if (read.Sender is { } sender)
            log.ExecuteQuery(sender, read.RequestId, read.Query);
        else
            log.ExecuteQuery(read.Token!, read.Query); // only forwarded reads have no token
    }

    private void Fail(QueuedRead read)
    {
        // A forwarded read gets no response, so its caller times out.
        if (read.Token is { } token)
            step.Effects.QueryCompletions.Add(new QueryCompletion(token, QueryOutcome.Offline, default, default, null));
    }
}

/// <summary>A strong query that the leader must answer.</summary>
/// <param name="Token">Identifies a local query; null for a forwarded one.</param>
/// <param name="Sender">The connection on which the query was forwarded, if any.</param>
/// <param name="RequestId">The id for the response to a forwarded query.</param>
/// <param name="Query">The encoded query.</param>
/// <param name="Deadline">When the query times out.</param>
/// <param name="Round">The round that a quorum must confirm; 0 if none is assigned yet.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct QueuedRead(
    object? Token, BondView? Sender, ulong RequestId, ReadOnlyMemory<byte> Query, TimeSpan Deadline, ulong Round = 0)
{
    /// <summary>
    /// Whether the sender was in the leader's term when it forwarded the query. The read had already begun at that time, so the query proves
    /// the same as a response to a round: the sender had not voted for a later leader before the read.
    /// </summary>
    public bool IsConfirmedBySender { get; init; }

    public TimeSpan AssignedAt { get; init; }
}
