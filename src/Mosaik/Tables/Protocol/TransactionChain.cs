using Mosaik.Collections;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Commits several local transactions that set the same contended (hot) row in one consensus round trip. Each transaction runs on the
/// pending writes of its predecessors and gets its own revision. Either all of them commit or none does
/// (docs/protocol/tables.md#transaction-chains).
/// </summary>
/// <remarks>
/// The chain consists of ordinary proposals, so members of every version can apply it. The first proposal validates the reads of the whole
/// chain. Each proposal but the last then removes the hot row, and its successor commits only if that row is absent. Readers never see the
/// removal, because a batch is applied atomically.
/// </remarks>
internal sealed class TransactionChain
{
    public const int MaxTransactions = 128;

    private readonly TableState _committed;
    private readonly TableItem _hotRow;
    private readonly byte[] _hotKey;
    private readonly RowIndex _rows = RowIndex.ByKey();
    private readonly List<ReadCondition> _conditions;
    private readonly List<(Proposal Proposal, PendingTransaction Pending)> _links = [];
    private (LifetimeKind Kind, long Milliseconds) _hotLifetime;
    private long _freeBytes, _freeRows = TableLimits.TransactionRows;

    private TransactionChain(TableState committed, TableItem hotRow, int maxBytes)
    {
        (_committed, _hotRow, _hotKey) = (committed, hotRow, hotRow.KeyBytes.ToArray());
        _freeBytes = maxBytes - CreateGuard().CountBytes();
        _conditions = [ReadCondition.OfKey(_hotKey, hotRow.Revision)];
        _hotLifetime = (hotRow.ExpiresAt == 0 ? LifetimeKind.Unlimited : LifetimeKind.Until, hotRow.ExpiresAt);
        _rows.Tree.Reset(committed.Items);
    }

    /// <summary>The sort key of the temporary row that stops a chain if another writer has removed the hot row. No real key has this encoding.</summary>
    public static byte[] GuardKey { get; } = [0xff];

    /// <summary>Whether a caller has canceled its transaction, so that the chain must not be sent or resent.</summary>
    public Func<bool> IsWithdrawn { get; set; } = static () => false;

    /// <summary>Starts a chain, or returns null if the first transaction must be committed alone.</summary>
    public static TransactionChain? Start(TableState committed, byte[] hotKey, Proposal first, int maxBytes) =>
        committed.Items.Find(hotKey) is { Owner: 0 } hotRow && new TransactionChain(committed, hotRow, maxBytes) is var chain && chain.TryAdd(first) ? chain : null;

    /// <summary>Returns the state on which the next transaction must run.</summary>
    public TableState GetPendingState() => _committed.WithRows(_rows.Tree.Freeze());

    /// <summary>Appends a transaction that has run on the pending state. Returns false if the transaction needs a later round.</summary>
    public bool TryAdd(Proposal proposal)
    {
        ReadCondition[] reads = [.. proposal.Conditions.Where(read => read.To is not null || !read.Covers(_hotKey)).Select(ToCommittedCondition)];
        var link = proposal with { Conditions = reads, Writes = [.. proposal.Writes] };

        // Each link also needs two conditions and one removal.
        var (bytes, rows) = (link.CountBytes() + (3 * _conditions[0].CountBytes()), link.CountRead() + link.Writes.Length + 3);
        if (_links.Count == MaxTransactions || bytes > _freeBytes || rows > _freeRows || !CanLink(link))
            return false;
        (_freeBytes, _freeRows) = (_freeBytes - bytes, _freeRows - rows);
        _conditions.AddRange(reads);
        _links.Add((link, new PendingTransaction()));
        foreach (ref var write in link.Writes.AsSpan())
        {
            if (IsHot(write))
                write = ResolveLifetime(write);
            if (write.Kind == WriteKind.Set)
                _rows.Put(new PendingItem(write, _links[^1].Pending));
            else if (write.Kind == WriteKind.Remove && _rows.Find(write.SortKey) is { } removed)
                _rows.Remove(removed);
        }

        return true;
    }

    /// <summary>Returns the proposals, which must be applied consecutively in one batch.</summary>
    public Proposal[] CreateProposals()
    {
        ReadCondition[] predecessorCommitted = [ReadCondition.OfKey(_hotKey, 0), ReadCondition.OfKey(GuardKey, 0)];
        var links = _links.Select((link, i) => new Proposal(
            i == 0 ? [.. _conditions] : predecessorCommitted,
            i == _links.Count - 1 ? link.Proposal.Writes : [.. link.Proposal.Writes, new(WriteKind.Remove, _hotKey, [])],
            link.Proposal.Conflicts));
        return [CreateGuard(), .. links, new([], [new(WriteKind.Remove, GuardKey, [])])];
    }

    /// <summary>Reads the chain's part of a batch reply. Returns the first transaction's revision, or null if the chain was not applied.</summary>
    public ulong? Complete(byte[] reply, int firstProposal)
    {
        // The first transaction always changes a row, so the outcome 0 (no change) means that the chain was withdrawn and replaced by
        // no-ops.
        if (TableCore.OutcomeOf(reply, firstProposal + 1) == 0)
            return null;
        for (var i = 0; i < _links.Count; i++)
            _links[i].Pending.Revision = TableCore.OutcomeOf(reply, firstProposal + 1 + i);
        return GetRevision(0);
    }

    public ulong? GetRevision(int transaction) => _links[transaction].Pending.Revision;

    // The guard row carries the hot row's key, because earlier versions report the guard's tombstone in the change feed.
    private Proposal CreateGuard() => new([ReadCondition.OfKey(_hotKey, 0)], [new(WriteKind.Set, GuardKey, TableItem.ContentOf(_hotRow.Part(0), []))]);

    private bool IsHot(RowWrite write) => write.Kind != WriteKind.Enqueue && write.SortKey.AsSpan().SequenceEqual(_hotKey);

    private bool CanLink(Proposal link)
    {
        var setsHotRow = Array.FindLastIndex(link.Writes, IsHot) is >= 0 and var last && link.Writes[last].Kind == WriteKind.Set;

        // A successor must not read a row that has already expired by the leader's clock.
        var mayExpireAtOnce = Array.Exists(link.Writes, static write =>
            write is { Kind: WriteKind.Set } and ({ Lifetime: LifetimeKind.Until } or { Lifetime: LifetimeKind.Duration, Milliseconds: 0 }));

        // Only the first transaction activates the feature level of the outbox.
        var needsActivation = _links is [var first, ..] && link.HasJobs() && !first.Proposal.HasJobs();

        // A range read returns a snapshot that the caller may keep, and that snapshot would show wrong revisions and lifetimes for
        // uncommitted rows.
        var readsPendingRange = Array.Exists(link.Conditions, read =>
            read.To is not null && _links.Exists(earlier => Array.Exists(earlier.Proposal.Writes, write => read.Covers(write.SortKey))));
        return setsHotRow && !mayExpireAtOnce && !needsActivation && !readsPendingRange
            && !_links.Exists(static earlier => earlier.Pending.IsMetadataNeeded);
    }

    private ReadCondition ToCommittedCondition(ReadCondition read) => read.To is null
        ? read with { Revision = _committed.Items.Find(read.From)?.Revision ?? 0 }
        : read with { Count = (uint)_committed.Items.Locate(read).Count };

    // Replaces LifetimeKind.Unchanged with the actual lifetime. The state machine cannot look it up, because the hot row is absent between
    // two links.
    private RowWrite ResolveLifetime(RowWrite write)
    {
        if (write.Lifetime != LifetimeKind.Unchanged)
            _hotLifetime = (write.Lifetime, write.Milliseconds);
        return write with { Lifetime = _hotLifetime.Kind, Milliseconds = _hotLifetime.Milliseconds };
    }
}

/// <summary>The commit state of a transaction in a <see cref="TransactionChain"/>, shared with later transactions that read its rows.</summary>
internal sealed class PendingTransaction
{
    /// <summary>The transaction's revision, or null unless the chain has committed.</summary>
    public ulong? Revision { get; set; }

    /// <summary>Whether a later transaction depends on a revision or a lifetime that only the commit determines.</summary>
    public bool IsMetadataNeeded { get; set; }
}

/// <summary>A row that an earlier transaction of a <see cref="TransactionChain"/> has written.</summary>
internal sealed class PendingItem(RowWrite write, PendingTransaction writer) : TableItem(Concatenate(write.SortKey, write.Content), revision: 0)
{
    private readonly bool _hasLifetime = write.Lifetime != LifetimeKind.Unlimited;

    /// <summary>Records that the application has received the row as a <see cref="TableRow{TKey, TValue}"/>, which shows the lifetime.</summary>
    public void OnExposed() => writer.IsMetadataNeeded |= _hasLifetime;

    /// <summary>Returns the revision, or 0 before the commit. A transaction that reads it before the commit is rerun in a later round.</summary>
    public ulong ReadRevision()
    {
        writer.IsMetadataNeeded = true;
        return writer.Revision ?? 0;
    }
}
