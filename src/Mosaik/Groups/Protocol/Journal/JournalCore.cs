using System.Runtime.ExceptionServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Remembering;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Protocol.Journal;

/// <summary>
/// Keeps on the disk what a <see cref="RaftCore"/> has to remember: decides what is written when, and tells the core what is there
/// (docs/protocol/storage.md#writing).
/// </summary>
/// <remarks>
/// <para>Its owner calls <see cref="Advance"/> before the inputs of a turn and <see cref="Plan"/> after them, runs the <see cref="Jobs"/>
/// beside the loop, and lets no effects of the core leave while this <see cref="Holds"/> them.</para>
/// <para>One batch is written at a time, and takes all that came meanwhile. Beside it the next segment is filled with zeros, and a state is
/// saved. An error of the first ends the group, for nobody knows what it has left; the others are tried again.</para>
/// </remarks>
internal sealed partial class JournalCore
{
    private readonly JournalFiles _files;
    private readonly IKeptState? _machine;
    private readonly JournalLimits _limits;
    private readonly bool _isAwaited;

    // What the last batch says that was begun, and the last one that was flushed.
    private Remembered _begun;
    private Remembered _flushed;
    private DiskJob? _writing;
    private JournalBatch _spare = new();
    private TimeSpan _writtenAt;

    // Whether the last batch is empty: then no other can be taken for an unfinished write.
    private bool _isSealed;
    private bool _isClosing;

    private DiskJob? _preparing;
    private ulong _preparedBehind;

    /// <param name="journal">As it was opened.</param>
    /// <param name="log">The log of the core, over the entries that were read.</param>
    /// <param name="machine">Saves the state; null = it cannot, and all entries are kept.</param>
    /// <param name="isAwaited">Whether the core answers only for what is flushed.</param>
    /// <param name="limits">Sizes and times.</param>
    public JournalCore(OpenedJournal journal, JournaledLog log, IKeptState? machine, bool isAwaited, JournalLimits limits)
    {
        (_files, _machine, _isAwaited, _limits) = (journal.Files, machine, isAwaited, limits);
        (Log, log.EntryBytes, log.HasKinds) = (log, journal.Restored.EntryBytes, isAwaited);
        _begun = _flushed = journal.Memory;
        _saving = new Saving { Bytes = journal.Restored.State?.Bytes ?? 0, Cursor = journal.Restored.State?.Header.Cursor ?? default };
    }

    /// <summary>The log for the core.</summary>
    public JournaledLog Log { get; }

    /// <inheritdoc cref="JournalFiles.Incarnation"/>
    public Incarnation Incarnation => _files.Incarnation;

    /// <summary>What is to be run; the owner takes them out.</summary>
    public Queue<DiskJob> Jobs { get; } = new();

    /// <summary>The batch that is being written.</summary>
    public DiskJob? Writing => _writing;

    /// <summary>What a start would have to read. Asked between two batches.</summary>
    public long Bytes => _files.Size + _saving.Bytes;

    /// <summary>Whether so much waits for the disk that the core must not be given more.</summary>
    public bool IsBacklogged => Log.Notes.EntryBytes > _limits.BacklogBytes || Log.PinnedBytes > 8 * _limits.BacklogBytes;

    /// <summary>Whether the core's term or vote is not on the disk yet, and it has promised that it would be.</summary>
    public bool Holds(RaftCore core) => _isAwaited && (core.Term != _flushed.Term || core.VotedFor != _flushed.Vote);

    /// <summary>Whether everything is on the disk, and nothing is under way.</summary>
    public bool IsSettled(RaftCore core) => _writing is null && _preparing is null && _saving.Saver is null && !MustSave
        && NextDeadline(core) == TimeSpan.MaxValue;

    /// <summary>When <see cref="Plan"/> has something to do, if no job ends before.</summary>
    public TimeSpan NextDeadline(RaftCore core) =>
        _writing is not null || (_preparing is not null && NeedsSegment(core)) ? TimeSpan.MaxValue : DueAt(core);

    /// <summary>The group ends: what is left is written at once, and no state that is not needed.</summary>
    public void Close() => _isClosing = true;

    /// <summary>Takes in the jobs that are done.</summary>
    /// <exception cref="IOException">A batch could not be written.</exception>
    public void Advance(RaftCore core, TimeSpan now, RaftEffects effects)
    {
        // A segment that could not be prepared is made when it is needed, and fails then if it must.
        if (_preparing is { IsDone: true })
            _preparing = null;
        if (_writing is not { IsDone: true } written)
            return;
        if (written.Error is { } error)
            ExceptionDispatchInfo.Throw(error);
        (_writing, _flushed) = (null, _begun);
        _spare.Clear();
        Log.Flushed = Log.Intact;
        core.OnStored(Log.Intact, now, effects);
    }

    /// <summary>Asks for the jobs that are due.</summary>
    /// <exception cref="IOException">A state that the log begins behind could not be saved.</exception>
    public void Plan(RaftCore core, TimeSpan now)
    {
        PlanState(core, now);
        if (_writing is not null)
            return;
        if (_saving.Saver is { IsComplete: true } saver && _preparing is null)
        {
            GoOnFrom(saver, core, now);
            return;
        }

        if (!NeedsSegment(core))
            PrepareSegment();
        if (now >= NextDeadline(core))
            WriteBatch(core, now);
    }

    /// <summary>Whether the next batch may begin a segment: it must not while that is being filled with zeros.</summary>
    private bool NeedsSegment(RaftCore core) =>
        !_files.HasRoomFor(Log.Notes.MostBytes + JournalBatch.MostForHints(core.Company.Count + core.Marks.Count));

    private TimeSpan DueAt(RaftCore core)
    {
        if (!Log.Notes.IsEmpty || core.Term != _begun.Term || core.VotedFor != _begun.Vote)
            return _isAwaited || _isClosing ? TimeSpan.Zero : _writtenAt + _limits.LazyInterval;
        if (_isSealed && (Log.IsReplaced || !HasHints(core)))
            return TimeSpan.MaxValue;
        return _isClosing ? TimeSpan.Zero : _writtenAt + _limits.IdleAfter;
    }

    private bool HasHints(RaftCore core) => core.Committed.Index != _begun.Committed || core.FoundingLineage != _begun.Lineage
        || core.IsMixed != _begun.IsMixed || IsNews(core.Company, _begun.Company) || IsNews(core.Marks, _begun.Marks);

    private static bool IsNews<T>(IReadOnlyList<T> now, IReadOnlyList<T> before) => !ReferenceEquals(now, before) && !now.SequenceEqual(before);

    private static Remembered MemoryOf(RaftCore core) => new(core.Term, core.VotedFor, core.Committed.Index)
    {
        Lineage = core.FoundingLineage,
        IsMixed = core.IsMixed,
        Company = core.Company,
        Marks = core.Marks,
    };

    /// <summary>Notes what has changed besides the log.</summary>
    private static void NoteHints(JournalBatch batch, Remembered now, Remembered before)
    {
        if (now.Lineage != before.Lineage || now.IsMixed != before.IsMixed)
            batch.Found(now.Lineage, now.IsMixed);
        if (IsNews(now.Company, before.Company))
            batch.Company(now.Company);
        if (IsNews(now.Marks, before.Marks))
            batch.Marks(now.Marks);
    }

    private void WriteBatch(RaftCore core, TimeSpan now)
    {
        // Until a replaced log is saved the old one stays as it is, with what was true of it.
        var memory = Log.IsReplaced ? _begun with { Term = core.Term, Vote = core.VotedFor } : MemoryOf(core);
        var batch = Log.IsReplaced ? _spare : _spare = Log.Take(_spare);
        NoteHints(batch, memory, _begun);
        _isSealed = batch.IsEmpty && memory.Term == _begun.Term && memory.Vote == _begun.Vote;
        Begin(memory, now, () => _files.Write(batch, memory.Term, memory.Vote, memory.Committed));
    }

    private void Begin(Remembered memory, TimeSpan now, Action write)
    {
        (_begun, _writtenAt) = (memory, now);
        Jobs.Enqueue(_writing = new DiskJob(() =>
        {
            write();
            _files.NameNewest();
        }));
    }

    private void PrepareSegment()
    {
        if (_preparing is not null || _isClosing || _files.WantedSegment is not { } length || _preparedBehind == _files.SegmentNumber)
            return;
        _preparedBehind = _files.SegmentNumber;
        Jobs.Enqueue(_preparing = new DiskJob(() => JournalFiles.PrepareSegment(_files.Disk, length)));
    }
}
