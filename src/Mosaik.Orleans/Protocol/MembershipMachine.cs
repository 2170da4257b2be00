using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Orleans.Protocol;

/// <summary>The result of a membership command.</summary>
internal enum MembershipReply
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
internal sealed class MembershipMachine(int capacity = MembershipMachine.Capacity)
    : IStateMachine<MembershipCommand, MembershipQuery, MembershipSnapshot, MembershipReply>, IBuiltInMachine<MembershipCommand>,
        ISnapshotable, IResettable, IFeatureLevels<MembershipCommand>
{
    public const int Capacity = 10_000;

    private const int RowsPerChunk = 64;

    private readonly SortedDictionary<string, Row> _rows = new(StringComparer.Ordinal);
    private int _orleansVersion; // chosen by Orleans, and only stored here
    private long _revision; // incremented by Write and Clear, for optimistic concurrency

    public UniqueId Signature { get; } = UniqueId.From("mosaik.net/orleans/members/1");

    public int MaxFeatureLevel => 1;

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(MembershipMachine)) { RetainedCommands = 10_000 };

    public long? StateBytes => null; // the capacity bounds the table, and a quota must not cut a silo off from its cluster

    public RestoreRule? RestoreRule => null; // the table lists running processes, so it is never restored from a backup

    public bool IsHousekeeping(ReadOnlySpan<byte> command) => false;

    public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<MembershipCommand> codec) => false;

    public MembershipReply Apply(MembershipCommand command, in ApplyContext context)
    {
        switch (command)
        {
            case MembershipCommand.Write write:
                return Write(write);
            case MembershipCommand.Alive(var silo, var aliveAt) when _rows.TryGetValue(silo, out var row) && aliveAt > row.AliveAt:
                _rows[silo] = row with { AliveAt = aliveAt };
                break;
            case MembershipCommand.Sweep(var cutoff):
                foreach (var deadRow in _rows.Values.Where(row => row.Status == Row.DeadStatus && GetLastActivity(row) < cutoff).ToArray())
                    _rows.Remove(deadRow.Silo);
                break;
            case MembershipCommand.Clear:
                _rows.Clear();
                _orleansVersion = 0;
                _revision++;
                break;
        }

        return MembershipReply.Done;
    }

    public void Reset()
    {
        _rows.Clear();
        (_orleansVersion, _revision) = (0, 0);
    }

    public MembershipSnapshot Query(MembershipQuery query) => query.Silo is null
        ? new(_orleansVersion, _revision, [.. _rows.Values])
        : new(_orleansVersion, _revision, _rows.TryGetValue(query.Silo, out var row) ? [row] : []);

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var table = Query(new MembershipQuery(null));
        return table.Rows.Chunk(RowsPerChunk).DefaultIfEmpty([])
            .Select(rows => (ReadOnlyMemory<byte>)PostcardSerializer.Default.Encode(table with { Rows = rows }));
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _rows.Clear();
        foreach (var chunk in pieces)
        {
            (_orleansVersion, _revision, var rows) = PostcardSerializer.Default.Decode<MembershipSnapshot>(chunk.Span, PostcardForm.Canonical);
            foreach (var row in rows)
                _rows.Add(row.Silo, row);
        }
    }

    /// <summary>
    /// Returns the latest timestamp in a row, including the suspicion votes. A silo that was just declared dead may have a very old
    /// heartbeat, and its row must be retained so that the other silos can see the new status.
    /// </summary>
    private static long GetLastActivity(Row row) => row.Suspicions.Select(static vote => vote.At).Append(row.StartedAt).Append(row.AliveAt).Max();

    private MembershipReply Write(MembershipCommand.Write write)
    {
        var existingRow = _rows.GetValueOrDefault(write.Row.Silo);
        if (write.TableRevision != _revision || write.RowRevision != existingRow?.Revision) // both row revisions are null for an insert
            return MembershipReply.Conflict;
        if (existingRow is null && _rows.Count >= capacity)
        {
            if (_rows.Values.Where(static row => row.Status == Row.DeadStatus).MinBy(GetLastActivity) is not { } oldestDeadRow)
                return MembershipReply.Full;
            _rows.Remove(oldestDeadRow.Silo);
        }

        _orleansVersion = write.Version;
        _revision++;
        _rows[write.Row.Silo] = write.Row with { Revision = _revision, AliveAt = Math.Max(write.Row.AliveAt, existingRow?.AliveAt ?? 0) };
        return MembershipReply.Done;
    }
}
