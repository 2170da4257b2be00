using Mosaik.Collections;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Commits several local transactions that set the same contended (hot) row in one consensus round trip. Each transaction runs on the
/// pending writes of its predecessors and gets its own revision. A transaction commits only if its predecessors do
/// (docs/protocol/tables.md#transaction-chains).
/// </summary>
/// <remarks>
/// The state machine knows only independent proposals ("if these reads are unchanged, apply these writes"), and assigns one revision per proposal.
/// Each transaction therefore becomes its own proposal, called a link. A link cannot check for its predecessor's revision, which is not
/// known yet. Instead, the predecessor signals success by removing the hot row H, which the next link sets again. For three transactions:
/// <code>
/// guard:   if H is absent                    set the guard row G
/// link 1:  if the reads of all three hold    apply its writes, remove H
/// link 2:  if H and G are absent             apply its writes, remove H
/// link 3:  if H and G are absent             apply its writes
/// cleanup: always                            remove G
/// </code>
/// If another writer has removed H, link 1 fails, but H's absence would look like success. G stops links 2 and 3 in that case.
/// Readers see none of the intermediate states, because a batch is applied atomically. Members of every version can apply a chain.
/// <para>In a database, a unique index can refuse a link, which would leave H removed. Each later link therefore has the condition
/// <see cref="WireKey.PredecessorApplied"/> instead, and the chain has no guard. The links before a refused link stay committed.</para>
/// </remarks>
internal sealed class TransactionChain
{
    public const int MaxTransactions = 128;

    private const ulong AbsentRevision = 0;
    private const int ExtraItemsPerLink = 3; // the two absence conditions and the removal of the hot row

    private readonly TableState _committedState;
    private readonly TableItem _hotRow;
    private readonly byte[] _hotKey;
    private readonly List<ReadCondition> _conditions; // the reads of all transactions, hot row first; a read's To is null unless it is a range
    private readonly List<(Proposal Proposal, PendingTransaction Pending)> _links = [];
    private (LifetimeKind Kind, long Milliseconds) _hotLifetime; // the hot row's time to live after the last link
    private long _remainingBytes, _remainingRows = TableLimits.MaxTransactionRows;

    private TransactionChain(TableState committedState, byte[] hotKey, TableItem hotRow, int maxBytes)
    {
        _committedState = committedState;
        _hotRow = hotRow;
        _hotKey = hotKey;
        _remainingBytes = maxBytes - CreateGuard().CountBytes();
        _conditions = [ReadCondition.FromKey(_hotKey, hotRow.Revision)];
        _hotLifetime = (hotRow.ExpiresAt == 0 ? LifetimeKind.Unlimited : LifetimeKind.Until, hotRow.ExpiresAt);
        Pending = new RowOverlay(committedState);
    }

    /// <summary>The encoded key of the guard row. No real key has this encoding.</summary>
    public static byte[] GuardKey { get; } = [0xff];

    /// <summary>Whether a caller has canceled its transaction, so that the chain must not be sent or resent.</summary>
    public Func<bool> IsAnyTransactionCanceled { get; set; } = static () => false;

    /// <summary>The state on which the next transaction must run.</summary>
    public RowOverlay Pending { get; }

    /// <summary>The transaction that a unique index has refused, or null. Its reads were valid, so the refusal is final.</summary>
    public (int TransactionIndex, Refusal Refusal)? Duplicate { get; private set; }

    private bool HasGuard => _committedState is not DatabaseState;

    /// <summary>Starts a chain. Returns null if the hot row is absent or owned by a process, or if the transaction cannot be chained.</summary>
    public static TransactionChain? Start(TableState committedState, byte[] hotKey, Proposal first, int maxBytes)
    {
        var isRow = committedState.FindIndexDefinition(committedState.GetId(hotKey)) is null; // transactions also queue on ranges of an index
        if (!isRow || committedState.FindRow(hotKey) is not { Owner: 0 } hotRow)
            return null;
        var chain = new TransactionChain(committedState, hotKey, hotRow, maxBytes);
        return chain.TryAdd(first) ? chain : null;
    }

    /// <summary>Appends a transaction that has run on the pending state. Returns false if the transaction needs a later round.</summary>
    public bool TryAdd(Proposal proposal)
    {
        // Omit single-key reads of the hot row, because the first condition already checks that key.
        ReadCondition[] reads = [.. proposal.Conditions.Where(read => read.To is not null || !read.Covers(_hotKey)).Select(ToCommittedCondition)];
        var link = proposal with { Conditions = reads, Writes = [.. proposal.Writes] };
        var bytes = link.CountBytes() + (ExtraItemsPerLink * _conditions[0].CountBytes());
        var rows = link.CountReadRows() + link.Writes.Length + ExtraItemsPerLink;
        var exceedsLimits = _links.Count == MaxTransactions || bytes > _remainingBytes || rows > _remainingRows;
        if (exceedsLimits || !CanAppend(link))
            return false;

        _remainingBytes -= bytes;
        _remainingRows -= rows;
        _conditions.AddRange(reads);
        _links.Add((link, new PendingTransaction()));

        // Make the writes visible to the next transaction.
        foreach (ref var write in link.Writes.AsSpan())
        {
            if (IsHotRowWrite(write))
                write = ResolveLifetime(write);
            if (write.Kind == WriteKind.Enqueue)
                continue;
            var (pendingRows, sortKey) = (Pending.Edit(_committedState.GetId(write.SortKey)), _committedState.RemovePrefix(write.SortKey));
            if (write.Kind == WriteKind.Set)
                pendingRows.Put(new PendingItem(write with { SortKey = sortKey }, _links[^1].Pending));
            else if (write.Kind == WriteKind.Remove && pendingRows.Find(sortKey) is { } removedRow)
                pendingRows.Remove(removedRow);
        }

        return true;
    }

    /// <summary>Returns the proposals, which must be applied consecutively in one batch.</summary>
    public Proposal[] CreateProposals()
    {
        if (!HasGuard)
            return [.. _links.Select((link, i) => link.Proposal with { Conditions = i == 0 ? [.. _conditions] : [WireKey.PredecessorApplied] })];
        ReadCondition[] successorConditions = [ReadCondition.FromKey(_hotKey, AbsentRevision), ReadCondition.FromKey(GuardKey, AbsentRevision)];
        var links = _links.Select((link, i) => new Proposal(
            Conditions: i == 0 ? [.. _conditions] : successorConditions,
            Writes: i == _links.Count - 1 ? link.Proposal.Writes : [.. link.Proposal.Writes, new(WriteKind.Remove, _hotKey, [])],
            link.Proposal.Conflicts));
        var cleanup = new Proposal(Conditions: [], Writes: [new(WriteKind.Remove, GuardKey, [])]);
        return [CreateGuard(), .. links, cleanup];
    }

    /// <summary>Reads the chain's part of a batch reply. Returns the first transaction's revision, or null if the chain was not applied.</summary>
    public ulong? Complete(byte[] reply, int firstProposalIndex)
    {
        // An outcome is the new revision, null for a rejection, or 0 for no change. The first link always changes a row, so 0 means that
        // the chain was canceled or timed out, and no-ops were sent instead.
        var firstLinkIndex = firstProposalIndex + (HasGuard ? 1 : 0);
        if (TableCore.ReadOutcome(reply, firstLinkIndex) == 0)
            return null;
        for (var i = 0; i < _links.Count; i++)
        {
            // A refusal other than a duplicate can stem from the reads of any link, so the transaction is repeated alone.
            var outcome = TableCore.ReadOutcome(reply, firstLinkIndex + i);
            _links[i].Pending.Revision = Refusal.From(outcome) is null ? outcome : null;
            if (Refusal.From(outcome) is { Kind: RefusalKind.Duplicate } refusal)
                Duplicate = (i, refusal);
        }

        return GetRevision(0);
    }

    public ulong? GetRevision(int transactionIndex) => _links[transactionIndex].Pending.Revision;

    // Earlier versions report the guard row's removal in the change feed, so its content needs a decodable key: the hot row's (part 0).
    private Proposal CreateGuard() => new(
        Conditions: [ReadCondition.FromKey(_hotKey, AbsentRevision)],
        Writes: [new(WriteKind.Set, GuardKey, TableItem.EncodeContent(key: _hotRow.GetPart(0), value: []))]);

    private bool IsHotRowWrite(RowWrite write) => write.Kind != WriteKind.Enqueue && write.SortKey.AsSpan().SequenceEqual(_hotKey);

    private bool CanAppend(Proposal link)
    {
        var lastHotIndex = Array.FindLastIndex(link.Writes, IsHotRowWrite);
        var setsHotRow = lastHotIndex >= 0 && link.Writes[lastHotIndex].Kind == WriteKind.Set;

        // A successor must not read a row that has already expired by the leader's clock.
        var mayExpireImmediately = Array.Exists(link.Writes, static write =>
            write is { Kind: WriteKind.Set } and ({ Lifetime: LifetimeKind.Until } or { Lifetime: LifetimeKind.Duration, Milliseconds: 0 }));

        // Enqueuing work queue jobs needs a newer command format. Only a chain's first transaction can switch the table to that format.
        var needsNewerFormat = HasGuard && _links is [var first, ..] && link.HasJobs() && !first.Proposal.HasJobs();

        // A range read returns a snapshot that the caller may keep, and that snapshot would show wrong revisions and lifetimes for
        // uncommitted rows.
        var readsPendingRange = _links.Count > 0 && Array.Exists(link.Conditions, read => read.To is not null && CoversPendingWrite(read));
        var needsLaterRound = mayExpireImmediately || needsNewerFormat || readsPendingRange || link.NeedsRangeLevel();

        // IsMetadataNeeded means that the transaction has looked at the revision or lifetime of an uncommitted row, which is not known yet.
        return setsHotRow && !needsLaterRound && !_links.Exists(static earlierLink => earlierLink.Pending.IsMetadataNeeded);
    }

    // The range has the count of the committed state, so a different count reveals a pending removal.
    private bool CoversPendingWrite(ReadCondition range)
    {
        var items = Pending.GetTree(_committedState.GetId(range.From));
        var (start, count) = items.LocateRange(_committedState.RemovePrefix(range));
        foreach (var item in items.GetRange(start, Math.Min(count, TableLimits.MaxTransactionRows)))
        {
            if (item.AsRow() is PendingItem)
                return true;
        }

        return count != range.Count;
    }

    // Restates a read of the pending state in terms of the committed state, against which the first link validates it.
    private ReadCondition ToCommittedCondition(ReadCondition read) => read.To is null
        ? read with { Revision = _committedState.FindRow(read.From)?.Revision ?? AbsentRevision }
        : read with { Count = (uint)_committedState.GetTree(_committedState.GetId(read.From)).LocateRange(_committedState.RemovePrefix(read)).Count };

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
internal sealed class PendingItem(RowWrite write, PendingTransaction transaction) : ArrayRow(Concatenate(write.SortKey, write.Content), revision: 0)
{
    private readonly bool _hasLifetime = write.Lifetime != LifetimeKind.Unlimited;

    /// <summary>Records that the application has received the row as a <see cref="TableRow{TKey, TValue}"/>, which shows the lifetime.</summary>
    public void OnReturnedToApplication() => transaction.IsMetadataNeeded |= _hasLifetime;

    /// <summary>Returns the revision, or 0 before the commit. A transaction that reads it before the commit is rerun in a later round.</summary>
    public ulong ReadRevision()
    {
        transaction.IsMetadataNeeded = true;
        return transaction.Revision ?? 0;
    }
}
