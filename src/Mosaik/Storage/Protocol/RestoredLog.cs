using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>Rebuilds the log and Raft's hard state (term, vote and other metadata) from the records of a journal at startup.</summary>
/// <remarks>
/// The journal is a group's write-ahead log on disk. It is written in batches, each with a header and a body of records.
/// <see cref="TryReplay"/> decodes a body, and each record then calls one method of this class, such as <see cref="Append"/>.
/// </remarks>
internal sealed class RestoredLog : IJournalReplayTarget
{
    private readonly ILogStore _log;
    private (string File, long Offset) _bodyLocation;

    /// <param name="log">Receives the entries. A <see cref="StoredLog"/> receives only their file offsets.</param>
    /// <param name="snapshot">The snapshot that replay starts from, or null.</param>
    public RestoredLog(ILogStore log, StoredSnapshot? snapshot)
    {
        _log = log;
        Snapshot = snapshot;
        log.ResetTo(snapshot is { Header.ContainsLogEntries: false } ? snapshot.Header.Cursor : LogCursor.Zero);
        if (snapshot is not { Header.ContainsLogEntries: true })
            return;

        // The state machine does not support snapshots, so the snapshot file holds the log entries themselves.
        foreach (var (chunk, range) in snapshot.Chunks.Zip(snapshot.ChunkRanges))
        {
            if (!TryReplay(chunk.Span, range.FileName, range.Offset))
                throw new JournalFormatException($"the snapshot at entry {snapshot.Header.Cursor.Index}");
        }
    }

    /// <summary>The snapshot that replay started from, or null if the journal was replayed from its first batch.</summary>
    public StoredSnapshot? Snapshot { get; }

    /// <summary>The hard state after the last batch that was read.</summary>
    public HardState HardState { get; private set; } = HardState.Empty;

    public long EntryBytes { get; private set; }

    /// <summary>An upper bound for the index of the last configuration entry. Meaningful only if the group has a voter set.</summary>
    public LogIndex MaxConfigIndex { get; private set; }

    public bool IsEmpty => Snapshot is null && HardState.Term.IsZero && _log.Last.IsZero;

    /// <summary>Applies the term, vote and commit index of a batch header. The last header wins.</summary>
    public void ApplyHeader(in BatchHeader batch) => HardState = HardState with { Term = batch.Term, Vote = batch.Vote, CommitIndex = batch.CommitIndex };

    /// <summary>Replays the body of the batch at the given file offset. Returns false if the record format is unknown.</summary>
    public bool TryReplay(ReadOnlySpan<byte> body, string file, long offset)
    {
        _bodyLocation = (file, offset);
        return JournalBatch.TryReplay(body, this);
    }

    // "position" is the offset of lengthPrefixedBytes in the batch's body.
    public void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> lengthPrefixedBytes, int position)
    {
        if (index != _log.Last.Index.Next)
            throw new JournalDamagedException($"entry {index} follows entry {_log.Last.Index}");
        if (_log is StoredLog storedLog)
            storedLog.Add(term, lengthPrefixedBytes, _bodyLocation.File, _bodyLocation.Offset + position);
        else
            _log.Append(term, bytes.ToArray());
        if (ConfigEntry.IsConfigEntry(bytes))
            MaxConfigIndex = index;
        EntryBytes += bytes.Length;
    }

    public void Truncate(LogIndex fromIndex) => _log.Truncate(fromIndex);

    /// <summary>Replays the record that says that a snapshot was saved, with <paramref name="cursor"/> as its last entry.</summary>
    public void StartAfterSnapshot(LogCursor cursor)
    {
        // If that snapshot is unreadable, replay started from an older one, and has normally reached the same entry by now. If not, the
        // unreadable snapshot came from another member, and the local log cannot replace it.
        if (_log.TermAt(cursor.Index) != cursor.Term)
            throw new JournalDamagedException($"the snapshot at entry {cursor.Index} cannot be read");
        _log.Truncate(cursor.Index.Next);

        // Reset the hard state that is not in the batch header: the lineage (bootstrap id), the known peers, and the watermarks (the other
        // voters' disk progress). The first batch after a snapshot records these fields again.
        HardState = HardState.Empty with { Term = HardState.Term, Vote = HardState.Vote, CommitIndex = HardState.CommitIndex };
    }

    public void SetLineage(UniqueId? lineage, bool hasHadRustPeer) =>
        HardState = HardState with { Lineage = lineage, HasHadRustPeer = hasHadRustPeer };

    public void SetKnownPeers(IReadOnlyList<PeerId> peers) => HardState = HardState with { KnownPeers = peers };

    public void SetWatermarks(IReadOnlyList<DurableWatermark> watermarks) => HardState = HardState with { Watermarks = watermarks };
}
