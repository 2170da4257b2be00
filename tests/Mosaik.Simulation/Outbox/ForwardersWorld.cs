using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Outbox;

/// <summary>Forwarders between a table's state machine and a queue's receipts. Every step can be delayed, repeated or lost.</summary>
internal sealed class ForwardersWorld
{
    private const string Queue = "mails";
    private const int FaultyMs = 2000;

    private readonly ulong _seed;
    private readonly EventLoop _loop;
    private readonly RandomSource _random;
    private readonly List<(OutboxPage Page, OutboxBatch Batch)> _sent = [];
    private TableCore _table = new(TableLimits.Default);
    private OutboxReceipts _receipts = new();
    private List<UInt128> _committed = [], _enqueued = [];

    // A restored table may repeat the rows in its backup once. A restored queue may lack the jobs that it accepted after its backup.
    private readonly HashSet<UInt128> _mayRepeat = [], _mayBeLost = [], _everCommitted = [];
    private ulong _lastId;
    private bool _wasRestored, _isOver;

    public ForwardersWorld(ulong seed, RunOptions options)
    {
        (_seed, _loop) = (seed, new EventLoop(seed, options));
        _random = _loop.Random.Stream("script");
    }

    private bool HasFaults => _loop.Now.TotalMilliseconds < FaultyMs;

    public RunResult Run()
    {
        for (var i = 0; i < 40; i++)
        {
            After(FaultyMs, Commit);
            After(FaultyMs, Forward);
        }

        for (var i = 0; i < 3; i++)
            After(FaultyMs, () => _table = Load(_table.Save()));
        if (_random.OneIn(3))
            After(FaultyMs, BackUpTable);
        if (_random.OneIn(3))
            After(FaultyMs, BackUpQueue);
        _loop.Schedule(TimeSpan.FromSeconds(10), Forward);
        _loop.Schedule(TimeSpan.FromSeconds(60), Check);
        Violation? violation = null;
        try
        {
            _loop.Run(() => _isOver);
        }
        catch (InvariantViolationException error)
        {
            violation = new Violation(error.Invariant, error.Detail, _loop.Trace.Recent(40));
        }

        return new RunResult(_seed, _loop.Step, _loop.Now, _loop.Trace.Hash, _loop.Faults, violation);
    }

    private static TableCore Load(IEnumerable<ReadOnlyMemory<byte>> snapshot)
    {
        var table = new TableCore(TableLimits.Default);
        table.Load(new(snapshot));
        return table;
    }

    private static void Require(bool holds, string invariant, object detail)
    {
        if (!holds)
            throw new InvariantViolationException(invariant, $"{detail}");
    }

    private void After(int maxMs, Action action) => _loop.Schedule(_loop.Now + _random.Milliseconds(0, maxMs), action);

    private void Step(Action action)
    {
        var copies = HasFaults ? _random.Pick(0, 0, 1, 1, 1, 1, 1, 2) : 1;
        if (copies != 1)
            _loop.Faults.Count(copies == 0 ? FaultKind.Crash : FaultKind.Duplicate);
        for (; copies > 0; copies--)
            After(HasFaults && _random.OneIn(6) ? 1000 : 20, action);
    }

    private void Commit()
    {
        var (id, commits) = (++_lastId, !_random.OneIn(5));
        var proposal = new Proposal([ReadCondition.FromKey([1], commits ? 0UL : 1)], [TableOutbox.CreateWrite(Queue, id, [1])]);
        var command = new TableCommand.BatchWithJobs(_table.Sessions.CreateCommandNumber(1, id), [proposal]).Encode();
        for (var tries = _random.Pick(1, 1, 2); tries > 0; tries--)
            _table.Apply(command, term: 1, time: 0);
        _loop.Record(0, commits ? "commits" : "rejects", id);
        if (commits && _everCommitted.Add(id))
            _committed.Add(id);
    }

    private void Forward()
    {
        if (_table.Outbox.Read(Queue, _random.Pick(1, 3, 256)) is not { } page)
            return;

        // A SQL database returns the rows later than the cursor, and shows transactions in the order of their start rather than their commit.
        if (_seed % 2 == 0)
            Send(page);
        else
            Step(() => ReadRowsLater(page.Cursor));
    }

    private void ReadRowsLater(OutboxCursor cursor)
    {
        if (_table.Outbox.Read(Queue, 4) is { } page && page.Cursor == cursor)
            Send(page with { Rows = [.. _random.Shuffled(page.Rows).Take(3)] });
    }

    private void Send(OutboxPage page) => Send(page, page.CreateBatch(_random.NextUInt64(), wallTime: 0));

    private void Send(OutboxPage page, OutboxBatch batch)
    {
        _sent.Add((page, batch));
        Step(() =>
        {
            _receipts.Accept(batch, TryEnqueue);
            Step(() => Acknowledge(page.CreateAck(_receipts.Find(batch.OutboxId))));
        });
    }

    private bool TryEnqueue(OutboxJob job)
    {
        if (HasFaults && _random.OneIn(5))
            return false;
        _loop.Record(1, "enqueues", (ulong)job.Id);
        Require(_everCommitted.Contains(job.Id), "only committed jobs are enqueued", job.Id);
        Require(!_enqueued.Contains(job.Id) || (_mayRepeat.Contains(job.Id) && _enqueued.Count(id => id == job.Id) == 1), "a job is enqueued once", job.Id);
        Require(_seed % 2 != 0 || _wasRestored || job.Id > _enqueued.LastOrDefault(), "jobs keep the order of their commits", job.Id);
        _enqueued.Add(job.Id);
        return true;
    }

    private void Acknowledge(OutboxAck? ack) => Step(() =>
    {
        if (ack is null)
            return;
        _table.Apply(new TableCommand.Acknowledge(ack).Encode(), term: 1, time: 0);
        var showsRestore = _table.Outbox.WasRestoreDetected(ack);
        _loop.Record(0, showsRestore ? "detects a restore at" : "acknowledges", (ulong)ack.Ids.FirstOrDefault());
        Require(_wasRestored || !showsRestore, "only a restore is reported as one", ack);
        Forward();
    });

    private void BackUpTable()
    {
        var (snapshot, committed) = (_table.Save(), _committed.ToList());
        _loop.Record(0, "is backed up");
        After(500, () =>
        {
            _loop.Record(0, "is restored");
            (_table, _committed, _wasRestored) = (Load(snapshot), committed, true);
            _mayRepeat.UnionWith(_table.Outbox.Read(Queue, int.MaxValue)?.Rows.Select(static row => row.Id) ?? []);
        });
    }

    private void BackUpQueue()
    {
        var (receipts, count) = (_receipts.ToArray(), _enqueued.Count);
        _loop.Record(1, "is backed up");
        After(500, () =>
        {
            _loop.Record(1, "is restored");
            _mayBeLost.UnionWith(_enqueued[count..]);
            (_receipts, _enqueued, _wasRestored) = (new(), _enqueued[..count], true);
            Array.ForEach(receipts, _receipts.Add);
            foreach (var (page, batch) in _sent.TakeLast(_random.NextBelow(8)).ToList())
                Send(page, batch);
        });
    }

    private void Check()
    {
        Require(_table.Outbox.IsEmpty, "the outbox drains", _table.Outbox.HeapBytes);
        foreach (var id in _committed)
            Require(_enqueued.Contains(id) || _mayBeLost.Contains(id), "a committed job is enqueued", id);
        _isOver = true;
    }
}
