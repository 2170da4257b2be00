using Mosaik.Groups.Protocol.Raft.Remembering;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Journal;

/// <summary>What a member remembers when it starts again.</summary>
internal sealed class RestoredLog : IJournalReader
{
    private readonly ILogStore _log;

    /// <param name="log">Is filled.</param>
    /// <param name="state">What it begins behind; null = nothing.</param>
    public RestoredLog(ILogStore log, StoredState? state)
    {
        _log = log;
        State = state;
        log.ResetTo(state is { Header.IsEntries: false } ? state.Header.Cursor : LogCursor.Zero);
        if (state is { Header.IsEntries: true } && !state.Pieces.All(piece => JournalBatch.TryRead(piece.Span, this)))
            throw new JournalFormatException($"the snapshot at entry {state.Header.Cursor.Index}");
    }

    /// <summary>The state that the journal goes on from; null when it was read from its first batch.</summary>
    public StoredState? State { get; }

    /// <summary>The term in which the member was.</summary>
    public Term Term { get; private set; }

    /// <summary>Who it voted for in that term.</summary>
    public GroupMember? Vote { get; private set; }

    /// <summary>An index that was known to be committed. It may have grown since.</summary>
    public LogIndex Committed { get; private set; }

    /// <summary>Available: the founding that entries of the first term belong to.</summary>
    public UniqueId? Lineage { get; private set; }

    /// <summary>Available: whether the group has had plain members.</summary>
    public bool IsMixed { get; private set; }

    /// <inheritdoc cref="Remembered.Company"/>
    public IReadOnlyList<PeerId> Peers { get; private set; } = [];

    /// <inheritdoc cref="Remembered.Marks"/>
    public IReadOnlyList<DiskMark> DiskMarks { get; private set; } = [];

    /// <summary>Bytes of the entries that were read.</summary>
    public long EntryBytes { get; private set; }

    /// <summary>Whether nothing was ever written.</summary>
    public bool IsEmpty => State is null && Term.IsZero && _log.Last.IsZero;

    /// <summary>What the head of a batch says; the later one counts.</summary>
    public void Take(in BatchHeader batch) => (Term, Vote, Committed) = (batch.Term, batch.Vote, batch.Committed);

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
        (Lineage, IsMixed, Peers, DiskMarks) = (null, false, [], []);
    }

    /// <inheritdoc/>
    public void Found(UniqueId? lineage, bool isMixed) => (Lineage, IsMixed) = (lineage, isMixed);

    /// <inheritdoc/>
    public void Company(IReadOnlyList<PeerId> peers) => Peers = peers;

    /// <inheritdoc/>
    public void Marks(IReadOnlyList<DiskMark> marks) => DiskMarks = marks;
}
