using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Rebuilds the log and Raft's hard state (term, vote and other metadata) from the records of a journal at startup.</summary>
internal sealed class RestoredLog : IJournalReader
{
    private readonly ILogStore _log;
    private (string File, long Offset) _body;

    /// <param name="log">Receives the entries. A <see cref="StoredLog"/> receives only their file offsets.</param>
    /// <param name="snapshot">The snapshot that replay starts from, or null.</param>
    public RestoredLog(ILogStore log, StoredSnapshot? snapshot)
    {
        _log = log;
        Snapshot = snapshot;
        log.ResetTo(snapshot is { Header.IsEntries: false } ? snapshot.Header.Cursor : LogCursor.Zero);
        if (snapshot is { Header.IsEntries: true } && !snapshot.Pieces.Zip(snapshot.Ranges).All(piece => TryRead(piece.First.Span, piece.Second.Name, piece.Second.Offset)))
            throw new JournalFormatException($"the snapshot at entry {snapshot.Header.Cursor.Index}");
    }

    /// <summary>The snapshot that replay started from, or null if the journal was replayed from its first batch.</summary>
    public StoredSnapshot? Snapshot { get; }

    /// <summary>The hard state after the last batch that was read.</summary>
    public HardState HardState { get; private set; } = HardState.Empty;

    public long EntryBytes { get; private set; }

    /// <summary>An upper bound for the index of the last configuration entry. Meaningful only in Majority mode.</summary>
    public LogIndex LastConfigBound { get; private set; }

    /// <summary>Whether nothing was ever written.</summary>
    public bool IsEmpty => Snapshot is null && HardState.Term.IsZero && _log.Last.IsZero;

    /// <summary>Applies the term, vote and commit index of a batch header. The last header wins.</summary>
    public void ApplyHeader(in BatchHeader batch) => HardState = HardState with { Term = batch.Term, Vote = batch.Vote, CommitIndex = batch.Committed };

    /// <summary>Replays the body of the batch at the given file offset. Returns false if the record format is unknown.</summary>
    public bool TryRead(ReadOnlySpan<byte> body, string file, long offset)
    {
        _body = (file, offset);
        return JournalBatch.TryRead(body, this);
    }

    /// <inheritdoc/>
    public void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> encoded, int position)
    {
        if (index != _log.Last.Index.Next)
            throw new JournalDamagedException($"entry {index} follows entry {_log.Last.Index}");
        if (_log is StoredLog stored)
            stored.Add(term, encoded, _body.File, _body.Offset + position);
        else
            _log.Append(term, bytes.ToArray());
        if (ConfigEntry.IsConfigEntry(bytes))
            LastConfigBound = index;
        EntryBytes += bytes.Length;
    }

    /// <inheritdoc/>
    public void Truncate(LogIndex at) => _log.Truncate(at);

    /// <inheritdoc/>
    public void StartAfterSnapshot(LogCursor cursor)
    {
        // If replay fell back to an older snapshot, it normally has reached the newer snapshot's last entry by now. If that entry is
        // missing, the newer snapshot came from another member and cannot be rebuilt from the local log.
        if (_log.TermAt(cursor.Index) != cursor.Term)
            throw new JournalDamagedException($"the snapshot at entry {cursor.Index} cannot be read");
        _log.Truncate(cursor.Index.Next);

        // Reset the hard state fields that are not in the batch header. The first batch after a snapshot records them again.
        HardState = HardState.Empty with { Term = HardState.Term, Vote = HardState.Vote, CommitIndex = HardState.CommitIndex };
    }

    /// <inheritdoc/>
    public void Lineage(UniqueId? lineage, bool isMixed) => HardState = HardState with { Lineage = lineage, HasHadLegacyPeer = isMixed };

    /// <inheritdoc/>
    public void KnownPeers(IReadOnlyList<PeerId> peers) => HardState = HardState with { KnownPeers = peers };

    /// <inheritdoc/>
    public void Watermarks(IReadOnlyList<DurableWatermark> marks) => HardState = HardState with { Watermarks = marks };
}
