using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// Validates a transaction of a database (docs/protocol/databases.md#transactions). Every check precedes the first write, so a transaction is never
// applied in part.
internal sealed partial class TableCore
{
    private const int MaxRetainedClaims = 256;

    private HashSet<int> _claimHashes = []; // reused, so that a transaction allocates nothing

    /// <summary>Returns the transaction's revision, 0 if it changed no row, null if a condition failed, or a <see cref="Refusal"/>.</summary>
    private ulong? ApplyDatabaseTransaction(EncodedProposal proposal, ulong session, bool isPredecessorApplied)
    {
        // Expiring a row changes the indexes too, so all overdue rows must be gone before the first condition is evaluated.
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            var condition = new EncodedCondition(ref reader);
            if (condition.IsPredecessorApplied)
            {
                if (!isPredecessorApplied)
                    return null;
                continue;
            }

            var table = FindTree(condition, out var items);
            if (table is not { Access: TableAccess.Open })
                return Refuse(table, condition.Id);
            if (table.NextExpiry <= Time)
                ExpireOverdueRows(table, items, condition.WithoutId().Decode());
        }

        var setsIndexedRow = false;
        for (var reader = new PostcardReader(proposal.Writes); !reader.IsAtEnd;)
        {
            var write = new EncodedWrite(ref reader);
            if (write.Kind == WriteKind.Enqueue)
                continue;
            var table = FindTable(write.Id);
            if (table is not { Access: TableAccess.Open })
                return Refuse(table, write.Id);
            if (table.NextExpiry <= Time && table.Find(write.WithoutId().SortKey) is { } row && row.IsOverdue(Time))
                Expire(table, row);
            setsIndexedRow |= write.Kind == WriteKind.Set && table.Indexes.Length > 0;
        }

        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            var condition = new EncodedCondition(ref reader);
            var lacksEnforcement = !condition.IsRange && FindIndex(condition.Id) is { IsEnforced: false };
            if (condition.IsPredecessorApplied || (!lacksEnforcement && Holds(condition)))
                continue;
            CountConflict(proposal, condition);
            OnRejected?.Invoke(session, proposal, condition, condition.IsRange ? condition.From : FindOutdatedRange(reader));
            return null;
        }

        if (setsIndexedRow && MayHaveDuplicate(proposal) && FindViolatedIndex(proposal) is { } index)
            return new Refusal(RefusalKind.Duplicate, index.Definition.Id).Outcome;
        return ApplyWrites(proposal, session);
    }

    private bool Holds(EncodedCondition condition) => FindTree(condition, out var items) is { } table && condition.WithoutId().HoldsIn(items, table);

    // The ranges follow the keys, so a transaction that takes the oldest row of a queue fails on a key that no transaction reads again.
    private ReadOnlySpan<byte> FindOutdatedRange(PostcardReader conditions)
    {
        while (!conditions.IsAtEnd)
        {
            if (new EncodedCondition(ref conditions) is { IsRange: true } range && !Holds(range))
                return range.From;
        }

        return [];
    }

    private static ulong Refuse(TableRows? table, ulong id) =>
        (table is { Access: TableAccess.Sealed } ? new Refusal(RefusalKind.Sealed, table.Id) : new Refusal(RefusalKind.Unavailable, id)).Outcome;

    /// <summary>Finds the rows of a table or the entries of a complete index, to evaluate a condition. Returns the table, or null.</summary>
    private TableRows? FindTree(EncodedCondition condition, out Tree<StoredItem> items)
    {
        var id = condition.Id;
        var table = FindTable(id);
        var index = table is null && FindIndex(id) is { Cursor: null } completeIndex ? completeIndex : null;
        items = table?.Current ?? index?.GetEntries(condition.WithoutId()) ?? default;
        return table ?? index?.Table;
    }

    /// <summary>
    /// Expires the overdue rows that hold a unique key which the transaction writes. Returns false if no such key belongs to another row or is
    /// written twice, which is the common case. Hash codes differ between replicas, but a collision only causes the exact check to run.
    /// </summary>
    private bool MayHaveDuplicate(EncodedProposal proposal)
    {
        if (_claimHashes.Count > MaxRetainedClaims)
            _claimHashes = []; // clearing takes time in proportion to the capacity
        _claimHashes.Clear();
        var mayHaveDuplicate = false;
        Span<byte> buffer = stackalloc byte[128];
        for (var reader = new PostcardReader(proposal.Writes); !reader.IsAtEnd;)
        {
            var write = new EncodedWrite(ref reader);
            foreach (var index in write.Kind == WriteKind.Set ? GetTable(write).Indexes : [])
            {
                var key = new PostcardWriter(buffer);
                if (index.IsEnforced && index.Definition.WriteKey(write.WithoutId().SortKey, write.Value, ref key) == IndexKeyKind.Value)
                {
                    var hash = default(HashCode);
                    hash.Add(index.Definition.Id);
                    hash.AddBytes(key.Written);
                    mayHaveDuplicate |= !_claimHashes.Add(hash.ToHashCode());
                    mayHaveDuplicate |= FindLiveHolder(index, key.Written) is { } holder && !holder.KeyBytes.SequenceEqual(write.WithoutId().SortKey);
                }

                key.Dispose();
            }
        }

        return mayHaveDuplicate;
    }

    /// <summary>Checks the net effect of the writes, so that two rows can swap their unique keys. This method changes nothing.</summary>
    private SecondaryIndex? FindViolatedIndex(EncodedProposal proposal)
    {
        Dictionary<TableRows, RowIndex> results = []; // copy-on-write views of the tables after the transaction
        List<(TableRows Table, TableItem Row)> writtenRows = [];
        for (var reader = new PostcardReader(proposal.Writes); !reader.IsAtEnd;)
        {
            var write = new EncodedWrite(ref reader);
            if (write.Kind is WriteKind.Enqueue or WriteKind.Touch || GetTable(write) is not { Indexes.Length: > 0 } table)
                continue;
            if (!results.TryGetValue(table, out var rows))
                (results[table] = rows = RowIndex.CreateKeyIndex()).Tree.Reset(table.Current);
            if (write.Kind == WriteKind.Set)
            {
                writtenRows.Add((table, TableItem.Create(write.WithoutId(), revision: 0, expiresAt: 0, owner: 0)));
                rows.Put(writtenRows[^1].Row);
                continue;
            }

            var (start, count) = rows.Tree.Current.LocateRange(write.WithoutId().Decode().Range);
            rows.Tree.RemoveRange(start, count);
        }

        var claims = new HashSet<byte[]>(EncodedKeyComparer.Instance);
        foreach (var (table, row) in writtenRows)
        {
            foreach (var index in Remains(table, row) ? table.Indexes : [])
            {
                if (!index.IsEnforced || IndexEntry.Create(index.Definition, row) is not { KeyKind: IndexKeyKind.Value } entry)
                    continue;
                if (!claims.Add(WireKey.Prefix(index.Definition.Id, entry.IndexKey)) || (index.FindHolder(entry.IndexKey) is { } holder && Remains(table, holder)))
                    return index;
            }
        }

        return null;

        bool Remains(TableRows table, TableItem row) => results[table].Find(row.KeyBytes) == row;
    }

    /// <summary>Whether another row has taken a unique key of a suspended row.</summary>
    private bool HasLostUniqueKey(TableRows table, TableItem row) => Array.Exists(table.Indexes, index => index.IsEnforced
        && IndexEntry.Create(index.Definition, row) is { KeyKind: IndexKeyKind.Value } entry && FindLiveHolder(index, entry.IndexKey) is not null);

    private TableItem? FindLiveHolder(SecondaryIndex index, ReadOnlySpan<byte> key)
    {
        var holder = index.FindHolder(key);
        if (holder is null || !holder.IsOverdue(Time) || index.Table.Access != TableAccess.Open)
            return holder;
        Expire(index.Table, holder);
        return null;
    }

    private TableRows GetTable(EncodedWrite write) => isDatabase ? FindTable(write.Id)! : Rows; // the transaction was validated
}
