using System.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Quic;

namespace Mosaik.Tests.Groups.Traces;

/// <summary>Trace records are matched with applied batches in any arrival order, with bounded retention.</summary>
public sealed class TraceCorrelatorTests
{
    private static readonly TimeSpan Retention = TraceCorrelator.Retention;

    private readonly TraceCorrelator _correlator = new();

    [Fact]
    public void A_record_is_matched_with_its_applied_commands()
    {
        _correlator.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _correlator.OnApplied(Batch(11, 20), TimeSpan.Zero);
        var traceRecord = RecordOf(9, 12);
        _correlator.Add(traceRecord, TimeSpan.Zero);
        Assert.Equal([(traceRecord.CallContext, LogRange.FromBounds(9, 10)), (traceRecord.CallContext, LogRange.FromBounds(11, 12))], Take());
        _correlator.Advance(Retention);
        Assert.Empty(Take());
        Assert.True(_correlator.IsEmpty);
        Assert.Equal(0, _correlator.DroppedCount);
    }

    [Fact]
    public void A_record_waits_for_commands_that_are_not_yet_applied()
    {
        _correlator.OnApplied(Batch(1, 10), TimeSpan.Zero);
        var traceRecord = RecordOf(10, 12);
        _correlator.Add(traceRecord, TimeSpan.Zero);
        _correlator.OnApplied(Batch(11, 11), TimeSpan.Zero);
        _correlator.OnApplied(Batch(12, 20), TimeSpan.Zero);
        Assert.Equal([(traceRecord.CallContext, LogRange.FromBounds(10, 10)), (traceRecord.CallContext, LogRange.FromBounds(11, 11)), (traceRecord.CallContext, LogRange.FromBounds(12, 12))], Take());
        _correlator.Advance(Retention);
        Assert.True(_correlator.IsEmpty);
        Assert.Empty(Take());
    }

    [Fact]
    public void A_batch_without_a_record_gets_its_own_trace()
    {
        _correlator.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _correlator.Advance(Retention - TimeSpan.FromTicks(1));
        Assert.Empty(Take());
        _correlator.Advance(Retention);
        Assert.Equal([(default, LogRange.FromBounds(1, 10))], Take());
        _correlator.OnApplied(Batch(11, 12), Retention);
        _correlator.Flush();
        Assert.Equal([(default, LogRange.FromBounds(11, 12))], Take());
        Assert.True(_correlator.IsEmpty);
    }

    [Fact]
    public void A_record_with_another_term_or_without_commands_counts_as_dropped()
    {
        _correlator.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _correlator.Add(RecordOf(3, 3, term: 2), TimeSpan.Zero);
        Assert.Equal(1, _correlator.DroppedCount);
        _correlator.Add(RecordOf(11, 11, term: 2), TimeSpan.Zero);
        _correlator.OnApplied(Batch(11, 11), TimeSpan.Zero);
        Assert.Equal(2, _correlator.DroppedCount);
        _correlator.Add(RecordOf(99, 99), TimeSpan.Zero);
        _correlator.Advance(Retention);
        Assert.Equal(3, _correlator.DroppedCount);
        Assert.Equal([default, default], Take().Select(s => s.Call));
        Assert.True(_correlator.IsEmpty);
    }

    [Fact]
    public void A_rebuild_flushes_the_earlier_batches()
    {
        _correlator.OnApplied(Batch(1, 10), TimeSpan.Zero);
        _correlator.OnApplied(Batch(11, 20), TimeSpan.Zero);
        _correlator.OnApplied(Batch(1, 15), TimeSpan.Zero);
        Assert.Equal([(default, LogRange.FromBounds(1, 10)), (default, LogRange.FromBounds(11, 20))], Take());
        Assert.Equal(LogRange.FromBounds(1, 15), _correlator.Find(new LogIndex(11))!.Value.Range);
        Assert.Null(_correlator.Find(new LogIndex(16)));
    }

    [Fact]
    public void Batches_and_records_are_bounded()
    {
        for (var i = 1ul; i <= 3 * TraceCorrelator.MaxBatches; i++)
            _correlator.OnApplied(Batch(i, i), TimeSpan.Zero);
        Assert.Equal(2 * TraceCorrelator.MaxBatches, Take().Length);
        for (var i = 1ul; i <= 2 * TraceCorrelator.MaxRecords; i++)
            _correlator.Add(RecordOf(1_000_000 + i, 1_000_000 + i), TimeSpan.Zero);
        Assert.Equal(TraceCorrelator.MaxRecords, _correlator.DroppedCount);
    }

    [Fact]
    public void Every_command_is_traced_once_in_any_arrival_order()
    {
        for (var seed = 1ul; seed <= 200; seed++)
        {
            RandomSource random = new SeededRandom(seed);
            var correlator = new TraceCorrelator();
            var calls = RandomRanges(random, 400);
            var batches = RandomRanges(random, 400);
            var records = calls.Where(_ => random.NextBelow(4) > 0).Select(r => RecordOf(r.Start.Value, r.End.Value)).ToList();
            var expected = records.ToDictionary(n => n.CallContext, n => n.Range);
            var now = TimeSpan.Zero;
            foreach (var range in batches)
            {
                correlator.OnApplied(Batch(range.Start.Value, range.End.Value), now);
                while (records.Count > 0 && random.NextBelow(2) == 0)
                {
                    // Mostly in order, as they are sent.
                    var next = Math.Min(records.Count - 1, random.NextBelow(3));
                    correlator.Add(records[next], now);
                    records.RemoveAt(next);
                }

                correlator.Advance(now += TimeSpan.FromMilliseconds(1));
            }

            foreach (var traceRecord in records)
                correlator.Add(traceRecord, now);
            correlator.Advance(now + Retention);
            Assert.True(correlator.IsEmpty);
            Assert.Equal(0, correlator.DroppedCount);
            foreach (var (call, range) in expected)
                Assert.Equal(All(range), correlator.Spans.Where(s => s.Parent == call).SelectMany(s => All(s.Batch.Range)).Order());
            var unclaimed = batches.Where(b => !expected.Values.Any(r => r.Start <= b.End && b.Start <= r.End));
            Assert.Equal(unclaimed, correlator.Spans.Where(s => s.Parent == default).Select(s => s.Batch.Range));
        }
    }

    private static List<LogRange> RandomRanges(RandomSource random, ulong last)
    {
        List<LogRange> ranges = [];
        for (var start = 1ul; start <= last;)
        {
            var end = Math.Min(last, start + (ulong)random.NextBelow(9));
            ranges.Add(LogRange.FromBounds(start, end));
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
        var spans = _correlator.Spans.Select(s => (s.Parent, s.Batch.Range)).ToArray();
        _correlator.Spans.Clear();
        return spans;
    }

    private static AppliedBatch Batch(ulong first, ulong last) =>
        new(Term.One, LogRange.FromBounds(first, last), DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch, IsLeader: false);

    private static TraceRecord RecordOf(ulong first, ulong last, ulong term = 1) => new(
        "g", new Term(term), LogRange.FromBounds(first, last),
        new ActivityContext(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded));
}
