using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Strong reads of Majority: answered once a quorum has answered a round that began after the read arrived, and the
/// state contains what was committed then (docs/protocol/groups.md#strong-queries).
/// </summary>
internal sealed class QueuedReads(StepContext step, RaftLog log)
{
    private const int MaxReadsPerPeer = 4096;
    private const int MaxReads = 65_536;

    // In the order of arrival; those that have a round come first.
    private readonly List<Read> _reads = [];

    public int Count => _reads.Count;

    /// <summary>Puts all of them off.</summary>
    public DeadlineExtension DeadlineExtension { get; } = new();

    /// <summary>When the oldest one is due.</summary>
    public TimeSpan Deadline => _reads.Count > 0 ? DeadlineExtension.Of(_reads[0].Deadline) : TimeSpan.MaxValue;

    public void Add(Read read)
    {
        var isOver = _reads.Count >= MaxReads
            || (read.From is not null && _reads.Count >= MaxReadsPerPeer && _reads.Count(r => r.From == read.From) >= MaxReadsPerPeer);
        if (isOver)
            Fail(read);
        else
            _reads.Add(read);
    }

    /// <summary>Gives the reads that have none a round that has not begun yet; whether there are any.</summary>
    public bool Begin(ulong round)
    {
        var isAny = false;
        for (var i = _reads.Count - 1; i >= 0 && _reads[i].Round == 0; i--)
        {
            _reads[i] = _reads[i] with { Round = round };
            isAny = true;
        }

        return isAny;
    }

    /// <summary>Answers those whose round is confirmed.</summary>
    public void Answer(ProgressTracker progress)
    {
        if (_reads.Count == 0 || _reads[0].Round == 0)
            return;
        var confirmed = progress.ConfirmedRound;
        var done = 0;

        // What is committed is applied at once here, so the state is at least as new as when the round began.
        while (done < _reads.Count && _reads[done].Round != 0 && _reads[done].Round <= confirmed)
            Answer(_reads[done++]);
        _reads.RemoveRange(0, done);
    }

    /// <summary>Answers one from the state as it is.</summary>
    public void Answer(Read read)
    {
        if (read.From is { } from)
            log.Answer(from, read.RequestId, read.Query);
        else
            log.Answer(read.Token!, read.Query); // only forwarded ones have none
    }

    public void Expire()
    {
        var due = 0;
        while (due < _reads.Count && DeadlineExtension.Of(_reads[due].Deadline) <= step.Now)
            Fail(_reads[due++]);
        _reads.RemoveRange(0, due);
    }

    /// <summary>The lead is over.</summary>
    public void Fail()
    {
        foreach (var read in _reads)
            Fail(read);
    }

    /// <summary>The lead was handed over: the successor is to be asked.</summary>
    public void Redirect()
    {
        foreach (var read in _reads)
        {
            if (read.Token is { } token)
                step.Effects.Queries.Add(QueryCompletion.Redirected(token));
        }
    }

    public void DropThoseOf(BondView bond) => _reads.RemoveAll(r => r.From == bond);

    private void Fail(Read read)
    {
        // A forwarded one is not answered: its caller gives up in time.
        if (read.Token is { } token)
            step.Effects.Queries.Add(new QueryCompletion(token, QueryOutcome.Offline, default, default, null));
    }
}

/// <summary>A query for the leader.</summary>
/// <param name="Token">The query, if it is one of this node.</param>
/// <param name="From">Who forwarded it otherwise.</param>
/// <param name="RequestId">What its answer has to name.</param>
/// <param name="Query">The encoded query.</param>
/// <param name="Deadline">When its caller gives up.</param>
/// <param name="Round">The round that has to be confirmed; 0 = it has none yet.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Read(
    object? Token, BondView? From, ulong RequestId, ReadOnlyMemory<byte> Query, TimeSpan Deadline, ulong Round = 0);
