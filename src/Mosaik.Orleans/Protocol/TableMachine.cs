using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Orleans.Protocol;

/// <summary>The result of a membership command.</summary>
internal enum TableReply
{
    Done,

    /// <summary>The row or the table does not have the expected revision.</summary>
    Conflict,

    /// <summary>The table is at capacity and has no dead silo to evict.</summary>
    Full,
}

/// <summary>The replicated state machine of one cluster's membership table.</summary>
/// <param name="capacity">The maximum number of rows. In a full table, a new silo evicts the silo that has been dead the longest.</param>
[WireName("mosaik::orleans_members")]
internal sealed class TableMachine(int capacity = TableMachine.Capacity)
    : IStateMachine<TableCommand, TableQuery, Table, TableReply>, ISnapshotable, IResettable, IFeatureLevels<TableCommand>
{
    public const int Capacity = 10_000;

    private const int RowsPerPiece = 64;

    private readonly SortedDictionary<string, Row> _rows = new(StringComparer.Ordinal);
    private int _version;
    private long _revision;

    public UniqueId Signature { get; } = UniqueId.From("mosaik.net/orleans/members/1");

    public int MaxFeatureLevel => 1;

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(TableMachine)) { RetainedCommands = 10_000 };

    public TableReply Apply(TableCommand command, in ApplyContext context)
    {
        switch (command)
        {
            case TableCommand.Write write:
                return Write(write);
            case TableCommand.Alive(var silo, var at) when _rows.TryGetValue(silo, out var row) && at > row.AliveAt:
                _rows[silo] = row with { AliveAt = at };
                break;
            case TableCommand.Sweep(var before):
                foreach (var dead in _rows.Values.Where(row => row.Status == Row.Dead && LastWordOf(row) < before).ToArray())
                    _rows.Remove(dead.Silo);
                break;
            case TableCommand.Clear:
                _rows.Clear();
                (_version, _revision) = (0, _revision + 1);
                break;
        }

        return TableReply.Done;
    }

    public void Reset()
    {
        _rows.Clear();
        (_version, _revision) = (0, 0);
    }

    public Table Query(TableQuery query) =>
        new(_version, _revision, query.Silo is null ? [.. _rows.Values] : _rows.TryGetValue(query.Silo, out var row) ? [row] : []);

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var table = Query(new TableQuery(null));
        return table.Rows.Chunk(RowsPerPiece).DefaultIfEmpty([])
            .Select(rows => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(table with { Rows = rows }));
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _rows.Clear();
        foreach (var piece in pieces)
        {
            (_version, _revision, var rows) = PostcardSerializer.Default.Decode<Table>(piece.Span, PostcardForm.Canonical);
            foreach (var row in rows)
                _rows.Add(row.Silo, row);
        }
    }

    /// <summary>
    /// Includes the votes, because a silo that was just declared dead may have a very old heartbeat, and the other silos must still see its
    /// status.
    /// </summary>
    private static long LastWordOf(Row row) => row.Suspicions.Select(static vote => vote.At).Append(row.StartedAt).Append(row.AliveAt).Max();

    private TableReply Write(TableCommand.Write write)
    {
        var old = _rows.GetValueOrDefault(write.Row.Silo);
        if (write.TableRevision != _revision || write.RowRevision != old?.Revision)
            return TableReply.Conflict;
        if (old is null && _rows.Count >= capacity)
        {
            if (_rows.Values.Where(static row => row.Status == Row.Dead).MinBy(LastWordOf) is not { } oldest)
                return TableReply.Full;
            _rows.Remove(oldest.Silo);
        }

        (_version, _revision) = (write.Version, _revision + 1);
        _rows[write.Row.Silo] = write.Row with { Revision = _revision, AliveAt = Math.Max(write.Row.AliveAt, old?.AliveAt ?? 0) };
        return TableReply.Done;
    }
}
