using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Commits several local transactions on contended (hot) rows in one consensus round trip. Each transaction runs on the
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
/// <para>A database has the condition <see cref="WireKey.PredecessorApplied"/> instead, so its chains need neither a guard nor a common row.
/// Each link validates its own reads, except those of rows that an earlier link has written. The links before a failed link stay committed.</para>
/// </remarks>
internal sealed class TransactionChain
{
    public const int MaxTransactions = 128;

    private const ulong AbsentRevision = 0;
    private const int ExtraItemsPerLink = 3; // the two absence conditions and the removal of the hot row

    private readonly TableState _committedState;
    private readonly TableItem? _hotRow; // null in a database
    private readonly byte[] _hotKey;
    private readonly List<ReadCondition> _conditions; // with a guard, the reads of all transactions, hot row first
    private readonly HashSet<byte[]> _writtenKeys = new(EncodedKeyComparer.Instance); // filled only in a database
    private readonly List<(Proposal Proposal, PendingTransaction Pending)> _links = [];
    private readonly int _maxBytes;
    private HashSet<byte[]>? _expiringKeys; // rows that may already have expired by the leader's clock, which no later link may read
    private (LifetimeKind Kind, long Milliseconds) _hotLifetime; // the hot row's time to live after the last link
    private long _remainingBytes, _remainingRows = TableLimits.MaxTransactionRows;

    private TransactionChain(TableState committedState, byte[] hotKey, TableItem? hotRow, int maxBytes)
    {
        _committedState = committedState;
        _hotRow = hotRow;
        _hotKey = hotKey;
        _maxBytes = maxBytes;
        _remainingBytes = maxBytes - (hotRow is null ? 0 : CreateGuard().CountBytes());
        _conditions = [hotRow is null ? WireKey.PredecessorApplied : ReadCondition.FromKey(_hotKey, hotRow.Revision)];
        _hotLifetime = hotRow is { ExpiresAt: not 0 } ? (LifetimeKind.Until, hotRow.ExpiresAt) : (LifetimeKind.Unlimited, 0);
        Pending = new RowOverlay(committedState);
    }

    /// <summary>The encoded key of the guard row. No real key has this encoding.</summary>
    public static byte[] GuardKey { get; } = [0xff];

    /// <summary>Whether a caller has canceled its transaction, so that the chain must not be sent or resent.</summary>
    public Func<bool> IsAnyTransactionCanceled { get; set; } = static () => false;

    /// <summary>The state on which the next transaction must run.</summary>
    public RowOverlay Pending { get; }

    /// <summary>The keys, and starts of ranges, at which the last offered transaction of a database has read the writes of earlier links.</summary>
    public List<byte[]> PendingReads { get; } = [];

    /// <summary>Identifies the pending row or range that has kept the last offered transaction out. It is empty for any other reason.</summary>
    public byte[] Obstacle { get; private set; } = [];

    public bool IsFull { get; private set; }

    /// <summary>A unique index's refusal of the first transaction without a revision, or null. Its reads were valid, so the refusal is final.</summary>
    public Refusal? Duplicate { get; private set; }

    private bool HasGuard => _committedState is not DatabaseState;

    /// <summary>Starts a chain. Returns null if a standalone table's hot row is absent or ephemeral, or if the transaction cannot be chained.</summary>
    public static TransactionChain? Start(TableState committedState, byte[] hotKey, Proposal first, int maxBytes)
    {
        var hotRow = committedState is DatabaseState ? null : committedState.FindRow(hotKey);
        if (committedState is not DatabaseState && hotRow is not { Owner: 0 })
            return null;
        var chain = new TransactionChain(committedState, hotKey, hotRow, maxBytes);
        return chain.TryAdd(first) ? chain : null;
    }

    /// <summary>Appends a transaction that has run on the pending state. Returns false if it needs a later round, or is null.</summary>
    public bool TryAdd(Proposal? proposal)
    {
        PendingReads.Clear();
        Obstacle = [];
        var needsMetadata = false;
        foreach (var (_, earlier) in _links)
        {
            needsMetadata |= earlier.InspectedRow is not null;
            Obstacle = earlier.InspectedRow?.KeyBytes.ToArray() ?? Obstacle;
            earlier.InspectedRow = null;
        }

        if (proposal is not { Writes.Length: > 0 })
            return false;
        var link = proposal with { Conditions = HasGuard ? GetCommittedConditions(proposal) : GetLinkConditions(proposal), Writes = [.. proposal.Writes] };
        var bytes = link.CountBytes() + (ExtraItemsPerLink * _conditions[0].CountBytes());
        var rows = link.CountReadRows() + _committedState.CountWrittenRows(link) + ExtraItemsPerLink;
        var exceedsLimits = IsFull || bytes > _remainingBytes || rows > _remainingRows;
        IsFull |= exceedsLimits && bytes <= _maxBytes && rows <= TableLimits.MaxTransactionRows; // otherwise the transaction fits no chain
        if (exceedsLimits || needsMetadata || !CanAppend(link))
            return false;

        _remainingBytes -= bytes;
        _remainingRows -= rows;
        if (HasGuard)
            _conditions.AddRange(link.Conditions);
        _links.Add((link, new PendingTransaction()));
        IsFull = _links.Count == MaxTransactions;

        // Make the writes visible to the next transaction.
        HashSet<byte[]>? readKeys = null;
        foreach (ref var write in link.Writes.AsSpan())
        {
            if (MayExpireImmediately(write))
                (_expiringKeys ??= new(EncodedKeyComparer.Instance)).Add(write.SortKey);
            if (write.Kind == WriteKind.RemoveRange)
                Pending.RemoveRange(_committedState.GetId(write.SortKey), _committedState.RemovePrefix(write.Range));
            if (IsHotRowWrite(write))
                write = ResolveLifetime(write);
            if (write.Kind is not (WriteKind.Set or WriteKind.Remove))
                continue;
            var (table, sortKey) = (_committedState.GetId(write.SortKey), _committedState.RemovePrefix(write.SortKey));
            Pending.Write(table, sortKey, write.Kind == WriteKind.Set
                ? new PendingItem(write with { SortKey = sortKey }, MayHaveLifetime(write, table, sortKey), _links[^1].Pending)
                : null);
            if (!HasGuard)
                _writtenKeys.Add(write.SortKey);
        }

        return true;

        // A write can keep the row's lifetime. That lifetime is known only if the chain has written the row, or the commit validates the row.
        bool MayHaveLifetime(RowWrite write, ulong table, byte[] sortKey)
        {
            if (write.Lifetime != LifetimeKind.Unchanged)
                return write.Lifetime != LifetimeKind.Unlimited;
            var oldRow = Pending.Find(table, sortKey);
            if (oldRow is PendingItem pendingRow)
                return pendingRow.MayHaveLifetime;
            readKeys ??= proposal.Conditions.Where(static read => read.To is null).Select(static read => read.From).ToHashSet(EncodedKeyComparer.Instance);
            return oldRow is { ExpiresAt: not 0 } or { Owner: not 0 } || !readKeys.Contains(write.SortKey);
        }
    }

    /// <summary>Returns the proposals, which must be applied consecutively in one batch.</summary>
    public Proposal[] CreateProposals()
    {
        if (!HasGuard)
            return [.. _links.Select(static link => link.Proposal)];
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
        // An outcome is the new revision, null for a rejection, or 0 for no change. No-ops may have replaced a canceled chain.
        // If such a chain was applied after all, but has changed no row, then it has no jobs either, and can be repeated.
        var firstLinkIndex = firstProposalIndex + (HasGuard ? 1 : 0);
        var hasNoEffect = Enumerable.Range(firstLinkIndex, _links.Count).All(i => TableCore.ReadOutcome(reply, i) == 0);
        if (hasNoEffect && (IsAnyTransactionCanceled() || _links.Exists(static link => SetsRow(link.Proposal))))
            return null;
        for (var i = 0; i < _links.Count; i++)
        {
            // After a refusal other than a duplicate, the transaction is repeated, and its caller gets the refusal of that attempt.
            var outcome = TableCore.ReadOutcome(reply, firstLinkIndex + i);
            _links[i].Pending.Revision = Refusal.From(outcome) is null ? outcome : null;
            if (Refusal.From(outcome) is { Kind: RefusalKind.Duplicate } refusal)
                Duplicate = refusal;
        }

        return GetRevision(0);
    }

    public ulong? GetRevision(int transactionIndex) => _links[transactionIndex].Pending.Revision;

    // Like every row, the guard row has a decodable key in its content: the hot row's (part 0).
    private Proposal CreateGuard() => new(
        Conditions: [ReadCondition.FromKey(_hotKey, AbsentRevision)],
        Writes: [new(WriteKind.Set, GuardKey, TableItem.EncodeContent(key: _hotRow!.GetPart(0), value: []))]); // a guard implies a hot row

    private bool IsHotRowWrite(RowWrite write) => HasGuard && write.Kind != WriteKind.Enqueue && write.SortKey.AsSpan().SequenceEqual(_hotKey);

    private static bool SetsRow(Proposal link) => Array.Exists(link.Writes, static write => write.Kind == WriteKind.Set);

    private static bool MayExpireImmediately(RowWrite write) =>
        write is { Kind: WriteKind.Set } and ({ Lifetime: LifetimeKind.Until } or { Lifetime: LifetimeKind.Duration, Milliseconds: 0 });

    private bool CanAppend(Proposal link)
    {
        var obstacle = _expiringKeys is null ? null : PendingReads.Find(_expiringKeys.Contains);

        // A range read returns a snapshot that the caller may keep, and that snapshot would show wrong revisions and lifetimes for
        // uncommitted rows.
        foreach (var read in _links.Count == 0 ? [] : link.Conditions)
        {
            if (read.To is null || !CoversPendingWrite(ToCommittedCondition(read)))
                continue;
            obstacle ??= read.From;
            PendingReads.Add(read.From);
        }

        Obstacle = obstacle ?? [];
        if (!HasGuard) // jobs get no revision, so only a set row shows that they were committed
            return obstacle is null && (!link.HasJobs() || SetsRow(link) || _links.Exists(static earlier => SetsRow(earlier.Proposal)));

        // Enqueuing work queue jobs needs a newer command format. Only a chain's first transaction can switch the table to that format.
        var needsNewerFormat = link.NeedsRangeLevel() || (_links is [var first, ..] && link.HasJobs() && !first.Proposal.HasJobs());
        var setsHotRow = Array.FindLastIndex(link.Writes, IsHotRowWrite) is >= 0 and var last && link.Writes[last].Kind == WriteKind.Set;
        return obstacle is null && setsHotRow && !needsNewerFormat && !Array.Exists(link.Writes, MayExpireImmediately);
    }

    // Omits single-key reads of the hot row, because the first condition already checks that key.
    private ReadCondition[] GetCommittedConditions(Proposal proposal) =>
        [.. proposal.Conditions.Where(read => read.To is not null || !read.Covers(_hotKey)).Select(ToCommittedCondition)];

    // No other transaction runs between two links, so a row that an earlier link has written is unchanged if the predecessor was applied.
    private ReadCondition[] GetLinkConditions(Proposal proposal)
    {
        if (_links.Count == 0)
            return proposal.Conditions;
        List<ReadCondition> conditions = [WireKey.PredecessorApplied];
        foreach (var read in proposal.Conditions)
        {
            if (read.To is null && _writtenKeys.Contains(read.From))
                PendingReads.Add(read.From);
            else
                conditions.Add(read);
        }

        return [.. conditions];
    }

    // The range has the count of the committed state, so a different count reveals a pending removal.
    private bool CoversPendingWrite(ReadCondition range)
    {
        var items = Pending.GetTree(_committedState.GetId(range.From));
        var (start, count) = items.LocateRange(_committedState.RemovePrefix(range));
        if (count != range.Count)
            return true;
        foreach (var item in items.GetRange(start, Math.Min(count, TableLimits.MaxTransactionRows)))
        {
            if (item.AsRow() is PendingItem)
                return true;
        }

        return false;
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

    /// <summary>A row of which the running function has seen the revision or the lifetime, which only the commit determines.</summary>
    public PendingItem? InspectedRow { get; set; }
}

/// <summary>A row that an earlier transaction of a <see cref="TransactionChain"/> has written.</summary>
internal sealed class PendingItem(RowWrite write, bool mayHaveLifetime, PendingTransaction transaction)
    : ArrayRow(Concatenate(write.SortKey, write.Content), revision: 0)
{
    public bool MayHaveLifetime => mayHaveLifetime;

    /// <summary>Records that the application has received the row as a <see cref="TableRow{TKey, TValue}"/>, which shows the lifetime.</summary>
    public void OnReturnedToApplication() => transaction.InspectedRow ??= mayHaveLifetime ? this : null;

    /// <summary>Returns the revision, or 0 before the commit. A transaction that reads it before the commit is rerun in a later round.</summary>
    public ulong ReadRevision()
    {
        transaction.InspectedRow = this;
        return transaction.Revision ?? 0;
    }
}
