using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Journal;

/// <summary>
/// One run: a member writes its journal and is restarted repeatedly after a kill or a power loss. Each start must recover a state that was
/// written, and none older than the last flush.
/// </summary>
internal sealed class JournalWorld
{
    private const int Starts = 6;

    private static readonly GroupId Group = GroupId.From("journal");
    private static readonly SegmentSizes Sizes = new(5 * JournalBlock.Size, 12 * JournalBlock.Size) { LargeBatchBytes = JournalBlock.Size };

    private readonly EventLoop _loop;
    private readonly RandomSource _plan;
    private readonly FakeDisk _disk;
    private readonly Incarnation _incarnation;

    // Every state whose write was attempted, in order, and the index of the last one that was flushed.
    private readonly List<MemberState> _written = [MemberState.None];
    private int _flushed;
    private ulong _value;
    private bool _hasInstalled;

    public JournalWorld(EventLoop loop)
    {
        _loop = loop;
        _plan = loop.Random.Stream("plan");
        _disk = new FakeDisk(loop.Random.Stream("disk"));
        _incarnation = Incarnation.Random(loop.Random.Stream("incarnation"));
    }

    public void Run()
    {
        for (var start = 0; start < Starts; start++)
        {
            _disk.OperationsLeft = _plan.NextBelow(3) == 0 ? 1 + _plan.NextBelow(60) : int.MaxValue;
            if (!RunProcess())
                return;
            _disk.FailsNextFlush = false;
            _disk.OperationsLeft = int.MaxValue;
            if (_plan.NextBelow(2) == 0)
            {
                _loop.Faults.Count(FaultKind.PowerCut);
                _loop.Record(0, "power cut");
                _disk.LosePower();
            }
            else
            {
                _loop.Faults.Count(FaultKind.Crash);
                _loop.Record(0, "killed");
            }
        }
    }

    /// <summary>Runs one process. Returns false when the run is over.</summary>
    private bool RunProcess()
    {
        var log = new InMemoryLogStore();
        JournalFiles files;
        RestoredLog restored;
        try
        {
            files = JournalFiles.Open(_disk.Root, Group, _incarnation, _loop.Random.Stream("salt"), log, out restored, Sizes);
        }
        catch (JournalDamagedException e)
        {
            throw new InvariantViolationException("starts after every power cut", $"{e.Message}: {string.Join(' ', _disk.Root.ListFiles())}");
        }
        catch (IOException)
        {
            return true;
        }

        using (files)
        {
            var now = MemberState.Of(restored, log);
            Check(now);
            if (!Work(files, log, now))
                return true;
            return _plan.NextBelow(4) != 0 || !TryFlip(files);
        }
    }

    private void Check(MemberState now)
    {
        var at = _written.FindLastIndex(m => m.Equals(now));
        if (at < _flushed)
            throw new InvariantViolationException("what was flushed is there", $"memory {at} came back, and {_flushed} was flushed");
        _written.RemoveRange(at + 1, _written.Count - at - 1);
        _flushed = at;
        _loop.Record(0, "started", (ulong)at);
    }

    /// <summary>Makes random writes. Returns false if a disk operation failed.</summary>
    private bool Work(JournalFiles files, InMemoryLogStore log, MemberState now)
    {
        try
        {
            for (var step = _plan.NextBelow(40); step > 0; step--)
            {
                _disk.FailsNextFlush = _plan.NextBelow(200) == 0;
                now = _plan.NextBelow(6) switch
                {
                    0 when now.Committed > 0 => Save(files, log, now),
                    1 when _plan.NextBelow(8) == 0 => Install(files, log, now),
                    _ => Change(files, log, now),
                };
                _loop.Record(0, "written", (ulong)now.Entries.Count);
                _disk.FailsNextFlush = false;
            }

            return true;
        }
        catch (IOException e)
        {
            _loop.Faults.Count(e is KilledException ? FaultKind.Crash : FaultKind.FailedFlush);
            _loop.Record(0, e is KilledException ? "killed in work" : "flush failed");
            return false;
        }
    }

    /// <summary>Writes one batch that truncates and appends entries, and changes the term and the vote.</summary>
    private MemberState Change(JournalFiles files, InMemoryLogStore log, MemberState now)
    {
        var batch = new JournalBatch();
        var entries = now.Entries.ToList();
        if (_plan.NextBelow(10) == 0 && entries.Count > now.Committed)
        {
            var keep = now.Committed + _plan.NextBelow(entries.Count - now.Committed);
            entries.RemoveRange(keep, entries.Count - keep);
            var at = new LogIndex((ulong)keep + 1);
            log.Truncate(at);
            batch.Truncate(at);
        }

        var term = now.Term + (ulong)(_plan.NextBelow(8) == 0 ? 1 : 0);
        for (var count = _plan.NextBelow(20) == 0 ? _plan.NextBelow(2000) : _plan.NextBelow(5); count > 0; count--)
            entries.Add((term, ++_value));
        Append(batch, log, entries);
        return Write(now with
        {
            Term = term,
            Vote = VoteOf(++_value),
            Entries = entries,
            Committed = Math.Max(now.Committed, now.Committed + _plan.NextBelow(entries.Count - now.Committed + 1)),
        }, next => files.Write(batch, new Term(next.Term), next.Vote, new LogIndex((ulong)next.Committed)));
    }

    /// <summary>Takes a snapshot at a committed entry, and compacts the log up to it.</summary>
    private MemberState Save(JournalFiles files, InMemoryLogStore log, MemberState now)
    {
        var at = Math.Max((int)log.Available.Start.Value, 1 + _plan.NextBelow(now.Committed));
        return at > now.Committed ? now : Checkpoint(files, log, now, at);
    }

    /// <summary>Replaces the local state with another member's snapshot.</summary>
    private MemberState Install(JournalFiles files, InMemoryLogStore log, MemberState now)
    {
        _hasInstalled = true;
        List<(ulong, ulong)> entries = [.. now.Entries.Take(now.Committed)];
        for (var count = 1 + _plan.NextBelow(50); count > 0; count--)
            entries.Add((now.Term + 1, ++_value));
        log.ResetTo(new LogCursor(new Term(now.Term + 1), new LogIndex((ulong)entries.Count)));
        return Checkpoint(files, log, now with { Entries = entries, Committed = entries.Count, Term = now.Term + 1, Vote = null }, entries.Count);
    }

    private MemberState Checkpoint(JournalFiles files, InMemoryLogStore log, MemberState next, int at)
    {
        var cursor = new LogCursor(new Term(next.Entries[at - 1].Term), new LogIndex((ulong)at));
        var rest = new JournalBatch();
        rest.StartAfterSnapshot(cursor);
        for (var i = at; i < next.Entries.Count; i++)
            rest.Append(new LogIndex((ulong)i + 1), new Term(next.Entries[i].Term), MemberState.BytesOf(next.Entries[i].Value));
        log.PrunePrefix(cursor.Index);
        return Write(next with { Vote = VoteOf(++_value) }, memory =>
        {
            using var state = new SnapshotWriter(_disk.Root);
            foreach (var piece in memory.Pieces(at))
                state.Write(piece);
            state.Complete();
            files.WriteCheckpoint(
                state, cursor, LogIndex.Zero, rest, new Term(memory.Term), memory.Vote, new LogIndex((ulong)memory.Committed)).ForEach(files.Disk.Delete);
        });
    }

    private MemberState Write(MemberState next, Action<MemberState> write)
    {
        _written.Add(next);
        write(next);
        _flushed = _written.Count - 1;
        return next;
    }

    private static void Append(JournalBatch batch, InMemoryLogStore log, List<(ulong Term, ulong Value)> entries)
    {
        for (var i = (int)log.Last.Index.Value; i < entries.Count; i++)
        {
            var bytes = MemberState.BytesOf(entries[i].Value);
            batch.Append(log.Append(new Term(entries[i].Term), bytes), new Term(entries[i].Term), bytes);
        }
    }

    private GroupMember? VoteOf(ulong value)
    {
        Span<byte> bytes = stackalloc byte[PeerId.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, value);
        return new GroupMember(PeerId.FromRawUnchecked(bytes), _incarnation);
    }

    /// <summary>
    /// Flips a bit on the disk and reopens the journal. Corruption must be detected, and a corrupted local snapshot must lose no data.
    /// </summary>
    private bool TryFlip(JournalFiles files)
    {
        _disk.OperationsLeft = int.MaxValue;

        // An idle journal ends with an empty batch, so only that batch can be mistaken for a torn write.
        var last = _written[_flushed];
        files.Write(new JournalBatch(), new Term(last.Term), last.Vote, new LogIndex((ulong)last.Committed));
        var end = files.EndPosition;
        if (_disk.Flip((name, block) => name != end.Name || block < end.Block) is not { } where)
            return false;
        _loop.Faults.Count(FaultKind.BitFlip);
        _loop.Record(0, "flipped");
        var log = new StoredLog(_disk.Root);
        try
        {
            using var again = JournalFiles.Open(_disk.Root, Group, _incarnation, _loop.Random.Stream("salt"), log, out var restored, Sizes);
            if (!MemberState.Of(restored, log).Equals(last))
                throw new InvariantViolationException("damage is noticed", $"a flipped bit in {where} gives another memory");
        }
        catch (JournalDamagedException e) when (where.Contains(".log", StringComparison.Ordinal) || _hasInstalled)
        {
            _loop.Log($"noticed: {e.Message}");
        }
        catch (JournalDamagedException e)
        {
            throw new InvariantViolationException("a damaged state costs nothing", $"{where}: {e.Message}");
        }

        return true;
    }
}
