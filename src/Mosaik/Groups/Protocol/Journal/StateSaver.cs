using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Storage;

namespace Mosaik.Groups.Protocol.Journal;

/// <summary>One state on its way to the disk: the loop takes some pieces, a job writes them, and so on until all are flushed.</summary>
internal sealed class StateSaver
{
    private const int BytesPerJob = 1 << 20;
    private const int PiecesPerJob = 1024;

    private readonly IDisk _disk;
    private readonly List<byte[]> _pieces = [];
    private ISavedState? _state;
    private DiskJob? _job;
    private bool _isCleaning;

    /// <param name="disk">The group's folder.</param>
    /// <param name="cursor">The last entry that the state has.</param>
    /// <param name="roster">Majority: the roster entry that it stands on.</param>
    /// <param name="state">Its pieces.</param>
    public StateSaver(IDisk disk, LogCursor cursor, (LogIndex Index, RosterEntry Entry)? roster, ISavedState state)
    {
        (_disk, Cursor, _state, RosterIndex) = (disk, cursor, state, roster?.Index ?? LogIndex.Zero);
        if (roster is { } known)
            _pieces.Add(known.Entry.Encode().ToArray());
    }

    public LogCursor Cursor { get; }

    public LogIndex RosterIndex { get; }

    /// <summary>The file, once a job has made it.</summary>
    public StateWriter? Writer { get; private set; }

    /// <summary>Why it was given up, unless it was told to.</summary>
    public Exception? Error { get; private set; }

    /// <summary>Whether it was given up.</summary>
    public bool IsAbandoned { get; private set; }

    /// <summary>Whether all of it is on the disk but for the first block.</summary>
    public bool IsComplete => !IsAbandoned && _state is null && _job is { IsDone: true, Error: null };

    /// <summary>Whether it was given up, and nothing is left of it.</summary>
    public bool IsGone => _isCleaning && _job is { IsDone: true };

    /// <summary>Gives up.</summary>
    public void Abandon()
    {
        IsAbandoned = true;
        EndState();
    }

    /// <summary>What is to be done next; null while the last job runs, and at the end.</summary>
    public DiskJob? NextJob()
    {
        if (_job is { IsDone: false } || _isCleaning || IsComplete)
            return null;
        if (!IsAbandoned && (Error = _job?.Error ?? TakePieces()) is not null)
            Abandon();
        _isCleaning = IsAbandoned;
        var isLast = _state is null;
        return _job = new DiskJob(IsAbandoned ? Clean : () => Write(isLast));
    }

    private InvalidOperationException? TakePieces()
    {
        for (var bytes = 0; _state is not null && bytes < BytesPerJob && _pieces.Count < PiecesPerJob;)
        {
            var found = _state.TakeNext(out var piece);
            if (found == SavedPiece.Failed)
                return new InvalidOperationException("The state machine failed to save a snapshot.");
            if (found == SavedPiece.End)
                EndState();
            else
                _pieces.Add(piece.ToArray()); // a machine may use its memory for the next one
            bytes += piece.Length;
        }

        return null;
    }

    private void EndState()
    {
        _state?.Dispose();
        _state = null;
    }

    private void Write(bool isLast)
    {
        Writer ??= new StateWriter(_disk);
        foreach (var piece in _pieces)
            Writer.Write(piece);
        _pieces.Clear();
        if (isLast)
            Writer.Complete();
    }

    private void Clean()
    {
        Writer?.Dispose();
        _disk.Delete(StateWriter.Name);
    }
}
