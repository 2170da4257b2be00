using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Collects the changes that one disk write appends to a Raft group's journal (write-ahead log), and serializes them as a list of records.
/// Each record is a <see cref="Kind"/> byte followed by that kind's fields. The term, vote and commit index are in the
/// <see cref="BatchHeader"/> instead. The group's event loop collects the records, and a disk thread serializes them.
/// </summary>
/// <remarks>
/// A <i>marker</i> is a record without fields that names a feature of the journal. A reader that does not know its kind rejects a journal that it
/// would otherwise misread.
/// </remarks>
internal sealed partial class JournalBatch
{
    // Upper bounds for serialized sizes: a kind takes 1 byte, an index or a term 10 (varint), and a count or a length prefix 5.
    private const int MaxRecordBytes = 1 + 10 + 10 + 5 + UniqueId.Length;
    private const int MaxEntryOverhead = 5;
    private const int MaxMemberBytes = GroupMember.Length + 10 + 10;

    private readonly List<Record> _records = [];
    private readonly List<ReadOnlyMemory<byte>> _entries = []; // the entries of all Entries records, in order

    // Null if unchanged. Only the latest value matters, so each list becomes a single record at the end of the batch.
    private IReadOnlyList<PeerId>? _knownPeers;
    private IReadOnlyList<DurableWatermark>? _watermarks;

    private enum Kind : byte
    {
        Entries = 1, // the first index, the term, the count, and each entry's bytes
        Truncate = 2, // the first index to remove
        Begin = 3, // the index and term of the snapshot after which the log continues
        Lineage = 4, // the id of the bootstrap that started the log, and whether the group has had a Rust peer
        SetKnownPeers = 5, // the peers that this node waits for after a restart, if the group has no fixed voter set
        SetWatermarks = 6, // the durable term and commit index of each member, to detect a member that was restored from a stale copy
        Resized = 7, // a marker: the group's number of voters was changed
        FeatureLevel = 8, // a marker: the group uses a state machine version (feature level) above 1
    }

    /// <summary>Whether each entry begins with an <see cref="EntryKind"/>, which tells commands from Raft configuration entries.</summary>
    public bool HasEntryKinds { get; init; }

    public long EntryBytes { get; private set; }

    public bool IsEmpty => _records.Count == 0 && _knownPeers is null && _watermarks is null;

    public long MaxBodyBytes => EntryBytes + ((long)_entries.Count * MaxEntryOverhead) + ((long)_records.Count * MaxRecordBytes)
        + GetMaxMemberListBytes(_knownPeers?.Count) + GetMaxMemberListBytes(_watermarks?.Count);

    /// <summary>An upper bound for the bytes of the three records that <see cref="AddMetadata"/> can add.</summary>
    public static int GetMaxMetadataBytes(in HardState state) =>
        (3 * MaxRecordBytes) + ((state.KnownPeers.Count + state.Watermarks.Count) * MaxMemberBytes);

    /// <summary>Adds the truncation and the entries of a write request. The request must not be one that replaces the whole log.</summary>
    public void Add(WriteRequest request)
    {
        if (request.TruncateFrom is { } from)
            Truncate(from);
        for (var i = 0; i < request.Entries.Count; i++)
        {
            var entry = request.Entries[i];
            Append(new LogIndex(request.FirstIndex.Value + (ulong)i), entry.Term, entry.Bytes);
        }
    }

    /// <summary>Adds the fields of Raft's persistent state that have changed, except those that the batch header stores.</summary>
    public void AddMetadata(in HardState state, in HardState previous)
    {
        if (state.Lineage != previous.Lineage || state.HasHadRustPeer != previous.HasHadRustPeer)
            Lineage(state.Lineage, state.HasHadRustPeer);
        if (!ReferenceEquals(state.KnownPeers, previous.KnownPeers) && !state.KnownPeers.SequenceEqual(previous.KnownPeers))
            SetKnownPeers(state.KnownPeers);
        if (!ReferenceEquals(state.Watermarks, previous.Watermarks) && !state.Watermarks.SequenceEqual(previous.Watermarks))
            SetWatermarks(state.Watermarks);
    }

    /// <summary>Adds the log entries from <paramref name="after"/> (exclusive) to <paramref name="last"/> (inclusive).</summary>
    public void Append(ILogStore log, LogIndex after, LogIndex last)
    {
        for (var index = after.Next; index <= last; index = index.Next)
        {
            Invariant.Always(log.TryGet(index, out var entry), "entries that are not durable are still in memory");
            Append(index, entry.Term, entry.Bytes);
        }
    }

    /// <summary>Adds an entry that follows the last entry of the log.</summary>
    public void Append(LogIndex index, Term term, ReadOnlyMemory<byte> bytes)
    {
        var records = CollectionsMarshal.AsSpan(_records);
        if (records is [.., var last] && last.IsContinuedBy(index, term))
            records[^1] = last with { Count = last.Count + 1 };
        else
            _records.Add(new Record(Kind.Entries, index, term, Count: 1));
        _entries.Add(bytes);
        EntryBytes += bytes.Length;

        // A configuration entry needs a marker if it has a target size (a changed number of voters), or a higher feature level.
        if (HasEntryKinds && ConfigEntry.HasTargetSize(bytes.Span))
            _records.Add(new Record(Kind.Resized));
        if (HasEntryKinds)
            AddFeatureLevelMarker(ConfigEntry.ReadFeatureLevel(bytes.Span));
    }

    public void AddFeatureLevelMarker(int level)
    {
        if (level > 1)
            _records.Add(new Record(Kind.FeatureLevel));
    }

    /// <inheritdoc cref="IJournalReplayTarget.Truncate"/>
    public void Truncate(LogIndex fromIndex) => _records.Add(new Record(Kind.Truncate, fromIndex));

    /// <inheritdoc cref="IJournalReplayTarget.StartAfterSnapshot"/>
    public void StartAfterSnapshot(LogCursor cursor) => _records.Add(new Record(Kind.Begin, cursor.Index, cursor.Term));

    /// <summary>Adds a <see cref="Kind.Lineage"/> record.</summary>
    public void Lineage(UniqueId? lineage, bool hasHadRustPeer) =>
        _records.Add(new Record(Kind.Lineage, Count: hasHadRustPeer ? 1 : 0, Lineage: lineage));

    /// <inheritdoc cref="IJournalReplayTarget.SetKnownPeers"/>
    public void SetKnownPeers(IReadOnlyList<PeerId> peers) => _knownPeers = peers;

    /// <inheritdoc cref="IJournalReplayTarget.SetWatermarks"/>
    public void SetWatermarks(IReadOnlyList<DurableWatermark> watermarks) => _watermarks = watermarks;

    public void Clear()
    {
        _records.Clear();
        _entries.Clear();
        EntryBytes = 0;
        _knownPeers = null;
        _watermarks = null;
    }

    public void Write(ref PostcardWriter writer) => Write(ref writer, chunkBytes: int.MaxValue, output: null);

    /// <summary>Serializes the body in chunks. A chunk ends at the first entry boundary after it has reached the given size.</summary>
    public void WriteChunks(int chunkBytes, Action<ReadOnlySpan<byte>> output)
    {
        var writer = new PostcardWriter([]);
        try
        {
            Write(ref writer, chunkBytes, output);
            output(writer.Written);
        }
        finally
        {
            writer.Dispose();
        }
    }

    private void Write(ref PostcardWriter writer, int chunkBytes, Action<ReadOnlySpan<byte>>? output)
    {
        var nextEntry = 0;
        foreach (ref readonly var record in CollectionsMarshal.AsSpan(_records))
        {
            writer.WriteByte((byte)record.Kind);
            switch (record.Kind) // markers have no fields to write
            {
                case Kind.Lineage:
                    writer.WriteOption(record.Lineage is not null);
                    if (record.Lineage is { } lineage)
                        writer.WriteRaw(lineage.AsSpan());
                    writer.WriteBool(record.HasHadRustPeer);
                    break;
                case Kind.Truncate:
                    record.Index.Write(ref writer);
                    break;
                case Kind.Begin:
                    record.Index.Write(ref writer);
                    record.Term.Write(ref writer);
                    break;
                case Kind.Entries:
                    record.Index.Write(ref writer);
                    record.Term.Write(ref writer);
                    writer.WriteCount(record.Count);
                    for (var i = 0; i < record.Count; i++)
                    {
                        writer.WriteBytes(_entries[nextEntry++].Span);
                        if (output is null || writer.Position < chunkBytes)
                            continue;
                        output(writer.Written);
                        writer.Reset();
                    }

                    break;
            }
        }

        WriteMemberLists(ref writer);
    }

    private static int GetMaxMemberListBytes(int? memberCount) => memberCount is { } count ? (count * MaxMemberBytes) + MaxRecordBytes : 0;

    private void WriteMemberLists(ref PostcardWriter writer)
    {
        if (_knownPeers is { } peers)
        {
            writer.WriteByte((byte)Kind.SetKnownPeers);
            writer.WriteCount(peers.Count);
            foreach (var peer in peers)
                writer.WriteRaw(peer.AsSpan());
        }

        if (_watermarks is not { } watermarks)
            return;
        writer.WriteByte((byte)Kind.SetWatermarks);
        writer.WriteCount(watermarks.Count);
        foreach (var watermark in watermarks)
        {
            watermark.Member.Write(ref writer);
            watermark.Term.Write(ref writer);
            watermark.Index.Write(ref writer);
        }
    }

    /// <summary>
    /// One log change. In an Entries record, Index is the first index, and Count is the number of consecutive entries with the same term.
    /// In a Lineage record, Count holds <see cref="HardState.HasHadRustPeer"/> as 0 or 1.
    /// </summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Record(Kind Kind, LogIndex Index = default, Term Term = default, int Count = 0, UniqueId? Lineage = null)
    {
        public bool HasHadRustPeer => Count > 0;

        public bool IsContinuedBy(LogIndex index, Term term) => Kind == Kind.Entries && Term == term && Index.Value + (ulong)Count == index.Value;
    }
}
