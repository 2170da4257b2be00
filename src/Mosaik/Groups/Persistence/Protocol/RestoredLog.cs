using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>What a member remembers when it starts again.</summary>
internal sealed class RestoredLog : IJournalReader
{
    private readonly ILogStore _log;

    /// <param name="log">Is filled.</param>
    /// <param name="state">What it begins behind; null = nothing.</param>
    public RestoredLog(ILogStore log, StoredSnapshot? state)
    {
        _log = log;
        State = state;
        log.ResetTo(state is { Header.IsEntries: false } ? state.Header.Cursor : LogCursor.Zero);
        if (state is { Header.IsEntries: true } && !state.Pieces.All(piece => JournalBatch.TryRead(piece.Span, this)))
            throw new JournalFormatException($"the snapshot at entry {state.Header.Cursor.Index}");
    }

    /// <summary>The state that the journal goes on from; null when it was read from its first batch.</summary>
    public StoredSnapshot? State { get; }

    /// <summary>The hard state after the last batch that was read.</summary>
    public HardState HardState { get; private set; } = HardState.Empty;

    /// <summary>Bytes of the entries that were read.</summary>
    public long EntryBytes { get; private set; }

    /// <summary>Whether nothing was ever written.</summary>
    public bool IsEmpty => State is null && HardState.Term.IsZero && _log.Last.IsZero;

    /// <summary>What the head of a batch says; the later one counts.</summary>
    public void Take(in BatchHeader batch) => HardState = HardState with { Term = batch.Term, Vote = batch.Vote, Committed = batch.Committed };

    /// <inheritdoc/>
    public void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes)
    {
        if (index != _log.Last.Index.Next)
            throw new JournalDamagedException($"entry {index} follows entry {_log.Last.Index}");
        _log.Append(term, bytes.ToArray());
        EntryBytes += bytes.Length;
    }

    /// <inheritdoc/>
    public void Truncate(LogIndex at) => _log.Truncate(at);

    /// <inheritdoc/>
    public void BeginBehind(LogCursor cursor)
    {
        // Read from an older state the entry is in the log. If not, the state came from another member, and nothing else leads to it.
        if (_log.TermAt(cursor.Index) != cursor.Term)
            throw new JournalDamagedException($"the snapshot at entry {cursor.Index} cannot be read");
        _log.Truncate(cursor.Index.Next);

        // Its batch says all that is to be known besides the log.
        HardState = HardState.Empty with { Term = HardState.Term, Vote = HardState.Vote, Committed = HardState.Committed };
    }

    /// <inheritdoc/>
    public void Lineage(UniqueId? lineage, bool isMixed) => HardState = HardState with { Lineage = lineage, IsMixed = isMixed };

    /// <inheritdoc/>
    public void KnownPeers(IReadOnlyList<PeerId> peers) => HardState = HardState with { KnownPeers = peers };

    /// <inheritdoc/>
    public void Watermarks(IReadOnlyList<DurableWatermark> marks) => HardState = HardState with { Watermarks = marks };
}
