using System.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Quic;

namespace Mosaik.Tests.Groups.Traces;

/// <summary>Trace records are matched with applied batches in any arrival order, with bounded retention.</summary>
public sealed class TraceLedgerTests
{
    private static readonly TimeSpan Later = TraceCorrelator.Retention;

    private readonly TraceCorrelator _ledger = new();

    [Fact]
    public void A_note_finds_its_commands()
    {
        _ledger.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _ledger.OnApplied(Batch(11, 20), TimeSpan.Zero);
        var note = Note(9, 12);
        _ledger.Add(note, TimeSpan.Zero);
        Assert.Equal([(note.Call, LogRange.Of(9, 10)), (note.Call, LogRange.Of(11, 12))], Take());
        _ledger.Advance(Later);
        Assert.Empty(Take());
        Assert.True(_ledger.IsEmpty);
        Assert.Equal(0, _ledger.Dropped);
    }

    [Fact]
    public void A_note_waits_for_commands_that_are_still_to_come()
    {
        _ledger.OnApplied(Batch(1, 10), TimeSpan.Zero);
        var note = Note(10, 12);
        _ledger.Add(note, TimeSpan.Zero);
        _ledger.OnApplied(Batch(11, 11), TimeSpan.Zero);
        _ledger.OnApplied(Batch(12, 20), TimeSpan.Zero);
        Assert.Equal([(note.Call, LogRange.Of(10, 10)), (note.Call, LogRange.Of(11, 11)), (note.Call, LogRange.Of(12, 12))], Take());
        _ledger.Advance(Later);
        Assert.True(_ledger.IsEmpty);
        Assert.Empty(Take());
    }

    [Fact]
    public void What_nobody_claims_is_a_trace_of_its_own()
    {
        _ledger.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _ledger.Advance(Later - TimeSpan.FromTicks(1));
        Assert.Empty(Take());
        _ledger.Advance(Later);
        Assert.Equal([(default, LogRange.Of(1, 10))], Take());
        _ledger.OnApplied(Batch(11, 12), Later);
        _ledger.Flush();
        Assert.Equal([(default, LogRange.Of(11, 12))], Take());
        Assert.True(_ledger.IsEmpty);
    }

    [Fact]
    public void A_note_of_another_history_or_for_nothing_is_counted()
    {
        _ledger.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _ledger.Add(Note(3, 3, term: 2), TimeSpan.Zero);
        Assert.Equal(1, _ledger.Dropped);
        _ledger.Add(Note(11, 11, term: 2), TimeSpan.Zero);
        _ledger.OnApplied(Batch(11, 11), TimeSpan.Zero);
        Assert.Equal(2, _ledger.Dropped);
        _ledger.Add(Note(99, 99), TimeSpan.Zero);
        _ledger.Advance(Later);
        Assert.Equal(3, _ledger.Dropped);
        Assert.Equal([default, default], Take().Select(s => s.Call));
        Assert.True(_ledger.IsEmpty);
    }

    [Fact]
    public void A_machine_that_is_rebuilt_begins_anew()
    {
        _ledger.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _ledger.OnApplied(Batch(11, 20), TimeSpan.Zero);
        _ledger.OnApplied(Batch(1, 15), TimeSpan.Zero);
        Assert.Equal([(default, LogRange.Of(1, 10)), (default, LogRange.Of(11, 20))], Take());
        Assert.Equal(LogRange.Of(1, 15), _ledger.Find(new LogIndex(11))!.Value.Range);
        Assert.Null(_ledger.Find(new LogIndex(16)));
    }

    [Fact]
    public void Batches_and_notes_are_bounded()
    {
        for (var i = 1ul; i <= 3 * TraceCorrelator.MaxBatches; i++)
            _ledger.OnApplied(Batch(i, i), TimeSpan.Zero);
        Assert.Equal(2 * TraceCorrelator.MaxBatches, Take().Length);
        for (var i = 1ul; i <= 2 * TraceCorrelator.MaxRecords; i++)
            _ledger.Add(Note(1_000_000 + i, 1_000_000 + i), TimeSpan.Zero);
        Assert.Equal(TraceCorrelator.MaxRecords, _ledger.Dropped);
    }

    [Fact]
    public void Every_command_is_seen_once_whatever_comes_first()
    {
        for (var seed = 1ul; seed <= 200; seed++)
        {
            RandomSource random = new SeededRandom(seed);
            var ledger = new TraceCorrelator();
            var calls = Cut(random, 400);
            var batches = Cut(random, 400);
            var notes = calls.Where(_ => random.NextBelow(4) > 0).Select(r => Note(r.Start.Value, r.End.Value)).ToList();
            var told = notes.ToDictionary(n => n.Call, n => n.Range);
            var now = TimeSpan.Zero;
            foreach (var range in batches)
            {
                ledger.OnApplied(Batch(range.Start.Value, range.End.Value), now);
                while (notes.Count > 0 && random.NextBelow(2) == 0)
                {
                    // Mostly in order, as they are sent.
                    var next = Math.Min(notes.Count - 1, random.NextBelow(3));
                    ledger.Add(notes[next], now);
                    notes.RemoveAt(next);
                }

                ledger.Advance(now += TimeSpan.FromMilliseconds(1));
            }

            foreach (var note in notes)
                ledger.Add(note, now);
            ledger.Advance(now + Later);
            Assert.True(ledger.IsEmpty);
            Assert.Equal(0, ledger.Dropped);
            foreach (var (call, range) in told)
                Assert.Equal(All(range), ledger.Spans.Where(s => s.Parent == call).SelectMany(s => All(s.Batch.Range)).Order());
            var unclaimed = batches.Where(b => !told.Values.Any(r => r.Start <= b.End && b.Start <= r.End));
            Assert.Equal(unclaimed, ledger.Spans.Where(s => s.Parent == default).Select(s => s.Batch.Range));
        }
    }

    private static List<LogRange> Cut(RandomSource random, ulong last)
    {
        List<LogRange> ranges = [];
        for (var start = 1ul; start <= last;)
        {
            var end = Math.Min(last, start + (ulong)random.NextBelow(9));
            ranges.Add(LogRange.Of(start, end));
            start = end + 1;
        }

        return ranges;
    }

    private static IEnumerable<ulong> All(LogRange range)
    {
        for (var i = range.Start.Value; i <= range.End.Value; i++)
            yield return i;
    }

    private (ActivityContext Call, LogRange Range)[] Take()
    {
        var spans = _ledger.Spans.Select(s => (s.Parent, s.Batch.Range)).ToArray();
        _ledger.Spans.Clear();
        return spans;
    }

    private static AppliedBatch Batch(ulong first, ulong last) =>
        new(Term.One, LogRange.Of(first, last), DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch, IsLeader: false);

    private static TraceRecord Note(ulong first, ulong last, ulong term = 1) => new(
        "g", new Term(term), LogRange.Of(first, last),
        new ActivityContext(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded));
}
