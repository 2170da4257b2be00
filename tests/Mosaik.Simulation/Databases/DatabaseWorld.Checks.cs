using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

// Compares the published state with the model after every command.
internal sealed partial class DatabaseWorld
{
    private const string Serializable = "transactions are serializable", Unique = "exactly the duplicates are refused", Refusals = "a caller learns the true outcome";
    private const string Content = "the tables have exactly the committed writes", Rebuild = "an index equals a rebuild", Rollout = "a release serves only a complete schema";

    private readonly Dictionary<byte[], (int Key, ModelValue Value)> _decodedRows = new(EncodedKeyComparer.Instance);
    private readonly Feed[] _feeds = [new(), new(), new()];
    private readonly List<StoredRow>[] _storedRows = [[], [], []]; // of the published state, including overdue rows

    private static List<TableItem> GetRows(Tree<StoredItem> rowsOrEntries)
    {
        List<TableItem> rows = new(rowsOrEntries.Count);
        foreach (var item in rowsOrEntries)
            rows.Add(item.AsRow());
        return rows;
    }

    private static bool HasPartialIndex(TableRows table) => Array.Exists(table.Indexes, static index => index is { Cursor: not null, EntryCount: > 0 });

    [DoesNotReturn]
    private void Fail(string invariant, string detail) => throw new InvariantViolationException(
        invariant, $"{detail}. The model has {string.Join(' ', _model.Rows.OrderBy(static row => row.Key).Select(static row => $"{row.Key}={row.Value.Value}"))}");

    private (int Key, ModelValue Value) Decode(TableItem item)
    {
        var rows = _decodedRows.GetAlternateLookup<ReadOnlySpan<byte>>();
        if (!rows.TryGetValue(item.Bytes, out var row))
            rows[item.Bytes] = row = (CanonicalCodec<int>.Instance.DecodeKey(item.GetPart(0), Schemas.Store), ModelValue.Parse(item.GetPart(1)));
        return row;
    }

    private IndexSpec GetIndex(ulong id) => _schemas.Indexes.Single(index => index.Id == id);

    private TableRows GetTable(int table) => _leader.Tables.Single(rows => rows.Id == _schemas.GetId(table));

    private bool HasRow((int Table, int Key) key) => GetTable(key.Table).Find(Schemas.Codec.EncodeSortKey(key.Key)) is not null;

    private bool HasSuspendedRow((int Table, int Key) key) => GetTable(key.Table).FindSuspendedRow(Schemas.Codec.EncodeSortKey(key.Key)) is not null;

    private void Publish()
    {
        var previous = _state;
        _state = DatabaseState.From(_leader.Freeze());
        if (_state.Indexes.Count != _model.Indexes.Count || _state.Catalog.Tables.Length != _model.Tables.Count
            || _model.Tables.Any(table => _state.Catalog.FindTable(_schemas.GetId(table.Key))?.Access != table.Value))
            Fail(Content, $"the catalog differs from the declarations {string.Join(' ', _model.Tables)}");
        if ((_leader.Outbox.Read(Queue, int.MaxValue)?.Rows.Length ?? 0) != _model.JobCount)
            Fail(Content, $"the outbox does not have {_model.JobCount} jobs");
        for (var table = 0; table < Schemas.TableCount; table++)
        {
            var id = _schemas.GetId(table);
            if (!GetRows(previous.GetTree(id)).SequenceEqual(_storedRows[table].Select(static row => row.Item)))
                Fail("a snapshot never changes", $"the table {table} has changed at revision {previous.Revision}");
            _storedRows[table] = GetRows(_state.GetTree(id)).ConvertAll(item => new StoredRow(item, Decode(item)));
            if (_model.Tables.ContainsKey(table))
                CheckRows(table);
        }

        _model.Indexes.ForEach(CheckIndex);
    }

    private void CheckRows(int table)
    {
        var rows = _storedRows[table].FindAll(row => !row.Item.IsOverdue(_leader.Time));
        if (rows.Count != _model.Scan(table).Count() || rows.Exists(row => _model.Rows.GetValueOrDefault((table, row.Key)) != row.ToModel()))
            Fail(Content, $"the table {table} has {string.Join(' ', rows)}");

        // Only a table's own removals may displace its tombstones, which include its suspended rows.
        if (GetTable(table).TombstoneCount >= _limits.MaxTombstones)
        {
            _feeds[table].MayReset = true;
            _model.RemoveRows((key, row) => key.Table == table && row.IsSuspended && !HasSuspendedRow(key));
        }

        if (_model.Rows.Any(row => row.Key.Table == table && row.Value.IsSuspended && !HasSuspendedRow(row.Key)))
            Fail(Content, $"the table {table} has lost a suspended row");
    }

    private void CheckIndex(IndexSpec spec)
    {
        if (_state.FindIndex(spec.Id) is not { } index)
            throw new InvariantViolationException(Content, $"the index {spec.Binding.Name} is missing");
        var builder = GetTable(spec.Table).Indexes.Single(other => other.Definition.Id == spec.Id);
        var (cursor, entries) = (builder.Cursor, GetRows(index.IsComplete ? index.Entries : builder.GetEntries(new ReadCondition([], [byte.MaxValue], Count: 0, Revision: 0))));
        var rows = _storedRows[spec.Table].FindAll(row => cursor is null || row.Item.KeyBytes.SequenceCompareTo(cursor) < 0);
        var damagedCount = spec.IsUnique ? rows.Count(static row => row.Value.IsDamaged) : 0;
        if (index.IsComplete != cursor is null || index.InvalidCount != damagedCount
            || !rows.OrderBy(row => spec.GetModelKey(row.Value), StringComparer.Ordinal).Select(static row => row.Item).SequenceEqual(entries))
            Fail(Rebuild, $"the index {spec.Binding.Name} has {string.Join(' ', entries.Select(Decode))} for the rows {string.Join(' ', rows)}");
        Note(Situation.DamagedRow, damagedCount > 0);

        var (hasDuplicates, wasEnforced) = (spec.HasDuplicates(rows.Select(static row => row.Value)), _model.Enforced.Contains(spec));
        var mustBeEnforced = spec.IsUnique && cursor is null && !hasDuplicates && _model.Tables[spec.Table] != TableAccess.Filling;
        if (index.IsEnforced != mustBeEnforced || (wasEnforced && !mustBeEnforced) || hasDuplicates != (index.IsComplete ? index.FindDuplicates() is not null : index.DuplicateCount > 0))
            Fail(Unique, $"the index {spec.Binding.Name} (enforced {index.IsEnforced}, before {wasEnforced}) has the rows {string.Join(' ', rows)}");
        if (mustBeEnforced && !wasEnforced)
            _model.Enforced.Add(spec);
    }

    private void CheckPlan(Writer release, SchemaPlan plan)
    {
        var isComplete = true;
        foreach (var (table, entry) in _schemas.GetTables(release).Index())
        {
            var isReadable = _model.Tables.GetValueOrDefault(table, TableAccess.Filling) != TableAccess.Filling;
            if (!isReadable && plan.FindBlocker(entry.Id) is null)
                Fail(Rollout, $"{release} would serve the table {entry.Name}, which is missing or incomplete");
            isComplete &= isReadable;
        }

        isComplete &= Array.TrueForAll(_schemas.GetIndexes(release), index => index.IsUnique ? _model.Enforced.Contains(index) : _state.FindIndex(index.Id) is { IsComplete: true });
        if (plan.IsReady ? !isComplete : isComplete && plan.Declaration is null)
            Fail(Rollout, $"{release} has the problems [{string.Join(", ", plan.Problems.Select(static problem => problem.Cause))}]");
        if (plan.Declaration is { Drops.Length: > 0 } || Array.Exists(plan.Problems, static problem => problem.Kind == SchemaProblemKind.Refused))
            Fail(Rollout, $"{release} does not accept the other release's schema");
        Note(Situation.DuplicatesStopRollout, Array.Exists(plan.Problems, static problem => problem.Kind == SchemaProblemKind.Duplicates));
    }

    // A suspended row may be discarded only if another row has taken one of its unique keys.
    private void FollowRestoredRows(Writer owner)
    {
        var rows = _model.Rows.Where(row => row.Value.Owner == owner && row.Value.IsSuspended && !HasSuspendedRow(row.Key));
        foreach (var (key, row) in rows.OrderBy(row => !HasRow(row.Key)).ToList())
        {
            _model.Rows[key] = row with { IsSuspended = false };
            if (HasRow(key))
            {
                Note(Situation.RestoredSuspendedRow);
            }
            else if (_model.GetViolatedIndexes().Count > 0)
            {
                Note(Situation.SuspendedRowLostKey);
                _model.Rows.Remove(key);
            }
            else
            {
                _model.Rows[key] = row; // CheckRows decides whether the loss is allowed
            }
        }
    }

    private void CompareReplicas()
    {
        if (!_leader.Save().SequenceEqual(_follower.Save(), EqualityComparer<ReadOnlyMemory<byte>>.Create(static (left, right) => left.Span.SequenceEqual(right.Span))))
            Fail(StateHashOracle.Invariant, $"the replicas have different snapshots at revision {_leader.Revision}");
    }

    private void FollowFeed()
    {
        var table = _random.NextBelow(Schemas.TableCount);
        if (_state.FindCurrentTable(_schemas.GetId(table)) is not { } state)
            return;
        var feed = _feeds[table];
        foreach (var (row, _) in state.GetChangesAfter(feed.Checkpoint, checkpointState: null))
        {
            if (row is null && !feed.MayReset)
                Fail("neighbors do not interfere", $"the feed of the table {table} is reset");
            else if (row is null)
                feed.Revisions.Clear();
            else if (row.Kind == TableChangeKind.Set)
                feed.Revisions[row.KeyBytes.ToArray()] = row.Revision;
            else
                feed.Revisions.Remove(row.KeyBytes.ToArray());
        }

        (feed.Checkpoint, feed.MayReset) = (state.Checkpoint, false);
        if (feed.Revisions.Count != state.Items.Count || !feed.Revisions.All(row => state.Items.HasRevision(row.Key, row.Value)))
            Fail("a watcher has the table's content", $"the feed of the table {table} differs from its rows");
    }

    private sealed record StoredRow(TableItem Item, (int Key, ModelValue Value) Decoded)
    {
        public int Key => Decoded.Key;

        public ModelValue Value => Decoded.Value;

        public ModelRow ToModel() => new(Value, Item.ExpiresAt, (Writer)Item.Owner);

        public override string ToString() => $"{Key}={Value}";
    }

    private sealed class Feed
    {
        public Dictionary<byte[], ulong> Revisions { get; } = new(EncodedKeyComparer.Instance);

        public TableCheckpoint Checkpoint { get; set; }

        public bool MayReset { get; set; } = true;
    }
}
