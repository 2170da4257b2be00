using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Records which of a fixed set of tables have changed, and maintains their totals. A database can have a thousand tables, so a command or
/// a step of its group must not visit the unchanged ones.
/// </summary>
/// <remarks>All tables start as changed. Reading a property updates the totals, so reads need the same synchronization as changes.</remarks>
internal sealed class TableChangeTracker
{
    private readonly (TableTotals Totals, long NextExpiry)[] _counted; // the values with which each table was last counted
    private readonly PositionSet _changedSinceCount, _changedInCommand, _changedSinceFreeze;
    private TableTotals _totals;
    private long? _nextExpiry; // null if the minimum must be searched

    public TableChangeTracker(TableRows[] tables)
    {
        Tables = tables;
        _counted = new (TableTotals, long)[tables.Length];
        (_changedSinceCount, _changedInCommand, _changedSinceFreeze) = (new(tables.Length), new(tables.Length), new(tables.Length));
        foreach (var (position, table) in tables.Index())
        {
            table.OnChanged = () => MarkChanged(position);
            MarkChanged(position);
        }
    }

    public TableRows[] Tables { get; }

    public ref readonly TableTotals Totals
    {
        get
        {
            CountChangedTables();
            return ref _totals;
        }
    }

    /// <inheritdoc cref="TableRows.NextExpiry"/>
    public long NextExpiry
    {
        get
        {
            CountChangedTables();
            return _nextExpiry ??= FindNextExpiry();
        }
    }

    /// <summary>Takes the next table that must be checked at the end of a command. A table that changes afterwards is returned again.</summary>
    public bool TryTakeChangedInCommand(out int position) => _changedInCommand.TryTake(out position);

    /// <summary>Takes the next table whose immutable state, or that of one of its indexes, may be out of date.</summary>
    public bool TryTakeChangedSinceFreeze(out int position) => _changedSinceFreeze.TryTake(out position);

    private void MarkChanged(int position)
    {
        _changedSinceCount.Add(position);
        _changedInCommand.Add(position);
        _changedSinceFreeze.Add(position);
    }

    private void CountChangedTables()
    {
        while (_changedSinceCount.TryTake(out var position))
        {
            ref var counted = ref _counted[position];
            var (totals, nextExpiry) = (Tables[position].GetTotals(), Tables[position].NextExpiry);
            _totals = _totals.Replace(counted.Totals, totals);
            if (nextExpiry <= _nextExpiry)
                _nextExpiry = nextExpiry;
            else if (counted.NextExpiry == _nextExpiry)
                _nextExpiry = null; // this table had the earliest time
            counted = (totals, nextExpiry);
        }

        Invariant.Holds(IsEveryChangeCounted());
    }

    private bool IsEveryChangeCounted()
    {
        for (var i = 0; i < Tables.Length; i++)
        {
            if (_counted[i] != (Tables[i].GetTotals(), Tables[i].NextExpiry))
                return false;
        }

        return _nextExpiry is null || _nextExpiry == FindNextExpiry();
    }

    private long FindNextExpiry()
    {
        var time = long.MaxValue;
        foreach (var (_, nextExpiry) in _counted)
            time = Math.Min(time, nextExpiry);
        return time;
    }

    private sealed class PositionSet(int capacity)
    {
        private readonly bool[] _isMember = new bool[capacity];
        private readonly Stack<int> _members = new(capacity);

        public void Add(int position)
        {
            if (!_isMember[position])
                _members.Push(position);
            _isMember[position] = true;
        }

        public bool TryTake(out int position)
        {
            if (!_members.TryPop(out position))
                return false;
            _isMember[position] = false;
            return true;
        }
    }
}
