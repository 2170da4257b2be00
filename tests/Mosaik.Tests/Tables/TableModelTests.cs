using System.Text;
using Mosaik.Collections;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Tables.Protocol;
using Row = (byte Value, ulong Revision, long ExpiresAt, ulong Owner);

namespace Mosaik.Tests.Tables;

/// <summary>The core of a table against a sorted dictionary, with snapshots and a reader of the change feed in between.</summary>
public sealed class TableModelTests
{
    [Fact, Slow]
    public void The_core_behaves_like_a_sorted_dictionary()
    {
        for (var seed = 0; seed < 80; seed++)
        {
            var run = new Run(new Random(seed), keys: seed % 4 == 0 ? 300 : 10, removesRanges: seed >= 40);
            for (var step = 0; step < 400; step++)
                run.Step($"seed {seed}, step {step}");
        }
    }

    private sealed class Run(Random random, int keys, bool removesRanges)
    {
        private static readonly TableLimits Limits = new(MaxFeedChanges: 5);

        private readonly SortedDictionary<string, Row> _rows = new(StringComparer.Ordinal), _suspended = new(StringComparer.Ordinal), _copy = new(StringComparer.Ordinal);
        private readonly ulong[] _numbers = new ulong[3];
        private TableCore _core = new(Limits);
        private TableCheckpoint _checkpoint;
        private ulong _revision, _horizon;
        private int _feedBudget;
        private long _time = 1;

        public void Step(string where)
        {
            var session = (ulong)random.Next(1, 3);
            _time += random.Next(3);
            switch (random.Next(12))
            {
                case 0:
                    Apply(new TableCommand.Expire());
                    Expire(static _ => true);
                    break;
                case 1:
                    Revoke(session, isLate: random.Next(2) == 0);
                    break;
                case 2:
                    var pieces = _core.Save();
                    _core.Rows.Reclaim(int.MaxValue);
                    var sizes = (_core.HeapBytes, _core.TombstoneHeapBytes, _core.NextExpiry);
                    Apply(new TableCommand.Clear()); // the snapshot must not notice
                    (_core = new TableCore(Limits)).Load(new([.. pieces]));
                    Assert.Equal(sizes, (_core.HeapBytes, _core.TombstoneHeapBytes, _core.NextExpiry));
                    break;
                case 3:
                    Follow(random.Next(2) == 0 ? int.MaxValue : random.Next(6), where);
                    break;
                default:
                    Transact(session);
                    break;
            }

            List<Mosaik.Collections.Protocol.StoredItem> items = [.. _core.Freeze().Items];
            Assert.True(_revision == _core.Revision && _rows.SequenceEqual(items.Cast<TableItem>().Select(static row => KeyValuePair.Create(Text(row.KeyBytes), RowOf(row)))), where);
        }

        private static string Text(ReadOnlySpan<byte> key) => Encoding.ASCII.GetString(key);

        private static Row RowOf(TableItem row) => (row.GetPart(1)[0], row.Revision, row.ExpiresAt, row.Owner);

        private static bool Covers(ReadCondition read, string key) =>
            read.To is null ? key == Text(read.From) : string.CompareOrdinal(key, Text(read.From)) >= 0 && string.CompareOrdinal(key, Text(read.To)) < 0;

        // Half of the keys share their rank.
        private byte[] Key() => random.Next(keys) is var number && number % 2 == 0 ? Encoding.ASCII.GetBytes($"{number}") : Encoding.ASCII.GetBytes($"a long prefix {number}");

        private void Apply(TableCommand command) => _core.Apply(command.Encode(), term: 1 + ((ulong)_time / 50), _time);

        private void Expire(Func<string, bool> isAffected)
        {
            foreach (var (key, _) in _rows.Where(row => row.Value.ExpiresAt > 0 && row.Value.ExpiresAt <= _time && isAffected(row.Key)).ToList())
                _revision += _rows.Remove(key) ? 1UL : 0;
        }

        private void Move(SortedDictionary<string, Row> from, SortedDictionary<string, Row> to, ulong owner)
        {
            foreach (var (key, row) in from.Where(row => row.Value.Owner == owner).ToList())
            {
                from.Remove(key);
                to[key] = row with { Revision = ++_revision };
            }
        }

        private void Revoke(ulong session, bool isLate)
        {
            Apply(new TableCommand.Revoke(session, isLate ? unchecked(_numbers[session] - 1) : _numbers[session]));
            if (!isLate)
                Move(_rows, _suspended, session);
        }

        private ReadCondition Condition()
        {
            var (range, error) = (new ReadCondition(Key(), Key(), 0, _revision - Math.Min(_revision, (ulong)random.Next(3))), random.Next(8) == 0 ? 1u : 0u);
            return random.Next(2) == 0
                ? ReadCondition.FromKey(range.From, _rows.GetValueOrDefault(Text(range.From)).Revision + error)
                : range with { Count = (uint)_rows.Keys.Count(key => Covers(range, key)) + error };
        }

        private RowWrite Write() => (WriteKind)Math.Max(0, random.Next(-2, 3)) is var kind && kind == WriteKind.Set
            ? new(kind, Key(), TableItem.EncodeContent([], [(byte)random.Next(256)]), (LifetimeKind)random.Next(5), random.Next(1, 200))
            : new(kind, Key(), [], (LifetimeKind)random.Next(5), random.Next(1, 20));

        private RowWrite WriteOrRemoveRange() => removesRanges && random.Next(12) == 0 ? new(WriteKind.RemoveRange, Key(), Key()) : Write();

        private void Transact(ulong session)
        {
            var proposal = new Proposal([.. Enumerable.Range(0, random.Next(3)).Select(_ => Condition())], [.. Enumerable.Range(0, random.Next(5)).Select(_ => WriteOrRemoveRange())]);
            var batch = new TableCommand.Batch(new CommandNumber(session, ++_numbers[session], 0), [proposal]);
            for (var copies = random.Next(1, 3); copies > 0; copies--)
                Apply(removesRanges ? new TableCommand.BatchWithRanges(batch.Number, batch.Proposals) : batch);

            Move(_suspended, _rows, session);
            Expire(key => proposal.Conditions.Any(read => Covers(read, key)) || proposal.Writes.Any(write => Text(write.SortKey) == key));
            var holds = proposal.Conditions.All(read => read.To is null
                ? _rows.GetValueOrDefault(Text(read.From)).Revision == read.Revision
                : _rows.Where(row => Covers(read, row.Key)).ToList() is var rows && rows.Count == read.Count && rows.TrueForAll(row => row.Value.Revision <= read.Revision));
            _feedBudget = Limits.MaxFeedChanges - proposal.Writes.Count(static write => write.Kind != WriteKind.RemoveRange);
            ulong? expected = !holds ? null : proposal.Writes.Aggregate(false, (changed, write) => Change(write, session) || changed) ? ++_revision : 0;
            Assert.Equal(expected, TableCore.ReadOutcome(_core.Sessions.FindReply(batch.Number)!, 0)); // it was applied
        }

        private bool Change(RowWrite write, ulong session)
        {
            if (write.Kind == WriteKind.RemoveRange)
            {
                var count = _rows.Keys.Concat(_suspended.Keys).ToList().Count(other => Covers(write.Range, other) && (_rows.Remove(other) || _suspended.Remove(other)));
                (_horizon, _feedBudget) = count > _feedBudget ? (_revision + 1, _feedBudget) : (_horizon, _feedBudget - count);
                return count > 0;
            }

            var key = Text(write.SortKey);
            if (write.Kind == WriteKind.Remove)
                return _rows.Remove(key) || _suspended.Remove(key);
            if (!_rows.TryGetValue(key, out var row) && write.Kind == WriteKind.Touch)
                return false;
            if (write.Lifetime != LifetimeKind.Unchanged)
            {
                row.Owner = write.Lifetime == LifetimeKind.Process ? session : 0;
                row.ExpiresAt = write.Lifetime == LifetimeKind.Duration ? _time + write.Milliseconds : write.Lifetime == LifetimeKind.Until ? write.Milliseconds : 0;
            }

            _suspended.Remove(key);
            _rows[key] = row with { Revision = _revision + 1, Value = write.Kind == WriteKind.Set ? write.Content[^1] : row.Value };
            return true;
        }

        private void Reset()
        {
            Assert.True(_checkpoint == default || _checkpoint.DeliveredRevision < _horizon);
            _copy.Clear();
        }

        private void Follow(int changes, string where)
        {
            foreach (var (row, checkpoint) in _core.Freeze().GetChangesAfter(_checkpoint, null).Take(changes))
            {
                if (row is null)
                    Reset();
                else if (row.Kind == TableChangeKind.Set)
                    _copy[Text(row.KeyBytes)] = RowOf(row);
                else
                    _copy.Remove(Text(row.KeyBytes));
                _checkpoint = checkpoint;
            }

            Assert.True(changes < int.MaxValue || _rows.SequenceEqual(_copy), where);
        }
    }
}
