using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>
/// The changes that Raft asks its storage to persist after processing a batch of inputs: the hard state, and the log changes since the
/// previous request. It corresponds to the storage part of <c>Ready</c> in etcd's Raft. The storage replies through
/// <see cref="RaftCore.OnDurable"/>.
/// </summary>
/// <remarks>The core reuses one instance, so a request is valid only until the core's next input.</remarks>
internal sealed class WriteRequest
{
    private readonly List<LogEntry> _entries = [];
    private bool _isIssued; // the storage has been given the current contents

    /// <summary>The current hard state, whether or not it has changed.</summary>
    public HardState HardState { get; private set; }

    /// <summary>Whether a snapshot from another member has replaced the whole log. The entries then follow that snapshot.</summary>
    public bool ReplacesLog { get; private set; }

    /// <summary>
    /// The index from which the storage must delete previously written entries before it appends <see cref="Entries"/>, or null.
    /// </summary>
    public LogIndex? TruncateFrom { get; private set; }

    /// <summary>Set if this request discards writes permanently. The storage must then keep a copy of the log before it changes the log.</summary>
    public LostEntries? Lost { get; private set; }

    public IReadOnlyList<LogEntry> Entries => _entries;

    /// <summary>
    /// The log index of the first element of <see cref="Entries"/>. If there are no entries, the index after the end of the log.
    /// </summary>
    public LogIndex FirstIndex { get; private set; }

    /// <summary>The position that a snapshot of the state machine would have if it were taken now.</summary>
    public SnapshotPoint AppliedPosition { get; private set; }

    /// <summary>The snapshot that this member is receiving, or null. The storage may start to save it.</summary>
    public IncomingSnapshot? Incoming { get; set; }

    public void Append(LogEntry entry)
    {
        ResetIfIssued();
        _entries.Add(entry);
    }

    /// <summary>
    /// Records that the log was truncated, so that it ends at <paramref name="newLast"/> instead of <paramref name="oldLast"/>.
    /// </summary>
    public void Truncate(LogIndex oldLast, LogIndex newLast)
    {
        ResetIfIssued();
        var removedCount = oldLast.Value - newLast.Value;
        var unwrittenCount = (int)Math.Min(removedCount, (ulong)_entries.Count);
        _entries.RemoveRange(_entries.Count - unwrittenCount, unwrittenCount);
        if (removedCount > (ulong)unwrittenCount)
            TruncateFrom = newLast.Next;
    }

    public void SetAside(LostEntries lost)
    {
        ResetIfIssued();
        Lost = lost;
    }

    public void OnSnapshotInstalled()
    {
        ResetIfIssued();
        _entries.Clear();
        ReplacesLog = true;
        TruncateFrom = LogIndex.One;
    }

    /// <summary>
    /// Caps the durable index reported by the storage if the log has been truncated since the last request. The storage does not know about
    /// that truncation yet, so its index may cover entries that have been replaced.
    /// </summary>
    public LogIndex CapDurableIndex(LogIndex durableIndex) => !_isIssued && TruncateFrom is { } from && from <= durableIndex ? from.Previous : durableIndex;

    /// <summary>Finalizes the request for the storage. The next change starts a new request.</summary>
    public WriteRequest Issue(in HardState hardState, LogIndex lastIndex, SnapshotPoint appliedPosition)
    {
        ResetIfIssued();
        HardState = hardState;
        FirstIndex = new LogIndex(lastIndex.Value + 1 - (ulong)_entries.Count);
        AppliedPosition = appliedPosition;
        _isIssued = true;
        return this;
    }

    private void ResetIfIssued()
    {
        if (!_isIssued)
            return;
        _entries.Clear();
        _isIssued = ReplacesLog = false;
        TruncateFrom = null;
        Lost = null;
    }
}
