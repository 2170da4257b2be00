using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// The body of one write-ahead log batch: appended entries, truncations and changed metadata. The term, vote and commit index are in the
/// <see cref="BatchHeader"/>. The group's loop collects the records, and a disk thread serializes them.
/// </summary>
internal sealed class JournalBatch
{
    // Upper bounds. A record starts with its kind and two numbers, and each entry is prefixed with its length.
    private const int MaxRecordBytes = 1 + 10 + 10 + 5 + UniqueId.Length;
    private const int MaxEntryOverhead = 5;
    private const int MaxMemberBytes = GroupMember.Length + 10 + 10;

    private readonly List<Record> _records = [];
    private readonly List<ReadOnlyMemory<byte>> _entries = [];
    private IReadOnlyList<PeerId>? _knownPeers;
    private IReadOnlyList<DurableWatermark>? _watermarks;

    private enum Kind : byte
    {
        Entries = 1,
        Truncate = 2,
        Begin = 3,
        Lineage = 4,
        KnownPeers = 5,
        Watermarks = 6,
        Resized = 7,
    }

    /// <summary>Whether entries begin with their <see cref="EntryKind"/>, as in Majority.</summary>
    public bool HasEntryKinds { get; init; }

    /// <summary>The total size of the batch's entries.</summary>
    public long EntryBytes { get; private set; }

    /// <summary>Whether nothing has changed.</summary>
    public bool IsEmpty => _records.Count == 0 && _knownPeers is null && _watermarks is null;

    /// <summary>An upper bound for the size of the serialized body.</summary>
    public long MaxBytes => EntryBytes + ((long)_entries.Count * MaxEntryOverhead) + ((long)_records.Count * MaxRecordBytes)
        + MostFor(_knownPeers?.Count) + MostFor(_watermarks?.Count);

    /// <summary>An upper bound for the bytes that <see cref="AddMetadata"/> adds.</summary>
    public static int MaxMetadataBytes(in HardState state) => (3 * MaxRecordBytes) + ((state.KnownPeers.Count + state.Watermarks.Count) * MaxMemberBytes);

    /// <summary>Adds the log changes of a request that does not replace the log.</summary>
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

    /// <summary>Adds the changed parts of the hard state that a batch's header does not contain.</summary>
    public void AddMetadata(in HardState state, in HardState since)
    {
        if (state.Lineage != since.Lineage || state.IsMixed != since.IsMixed)
            Lineage(state.Lineage, state.IsMixed);
        if (!ReferenceEquals(state.KnownPeers, since.KnownPeers) && !state.KnownPeers.SequenceEqual(since.KnownPeers))
            KnownPeers(state.KnownPeers);
        if (!ReferenceEquals(state.Watermarks, since.Watermarks) && !state.Watermarks.SequenceEqual(since.Watermarks))
            Watermarks(state.Watermarks);
    }

    /// <summary>Adds a range of a log's entries.</summary>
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
        if (_records.Count > 0 && CollectionsMarshal.AsSpan(_records)[^1] is { Kind: Kind.Entries } last
            && last.Term == term && last.Index.Value + (ulong)last.Count == index.Value)
            CollectionsMarshal.AsSpan(_records)[^1] = last with { Count = last.Count + 1 };
        else
            _records.Add(new Record(Kind.Entries, index, term, 1));
        _entries.Add(bytes);
        EntryBytes += bytes.Length;

        // An earlier release cannot read the configuration entry of a resized group. This record makes it report a newer format.
        if (HasEntryKinds && ConfigEntry.IsSized(bytes.Span))
            _records.Add(new Record(Kind.Resized, default, default, 0));
    }

    /// <inheritdoc cref="IJournalReader.Truncate"/>
    public void Truncate(LogIndex at) => _records.Add(new Record(Kind.Truncate, at, default, 0));

    /// <inheritdoc cref="IJournalReader.StartAfterSnapshot"/>
    public void StartAfterSnapshot(LogCursor cursor) => _records.Add(new Record(Kind.Begin, cursor.Index, cursor.Term, 0));

    /// <inheritdoc cref="IJournalReader.Lineage"/>
    public void Lineage(UniqueId? lineage, bool isMixed) =>
        _records.Add(new Record(Kind.Lineage, default, default, isMixed ? 1 : 0, lineage));

    /// <inheritdoc cref="IJournalReader.KnownPeers"/>
    public void KnownPeers(IReadOnlyList<PeerId> peers) => _knownPeers = peers;

    /// <inheritdoc cref="IJournalReader.Watermarks"/>
    public void Watermarks(IReadOnlyList<DurableWatermark> marks) => _watermarks = marks;

    /// <summary>Empties the batch for reuse.</summary>
    public void Clear()
    {
        _records.Clear();
        _entries.Clear();
        (EntryBytes, _knownPeers, _watermarks) = (0, null, null);
    }

    public void Write(ref PostcardWriter writer)
    {
        var entry = 0;
        foreach (ref readonly var record in CollectionsMarshal.AsSpan(_records))
        {
            writer.WriteByte((byte)record.Kind);
            if (record.Kind == Kind.Resized)
                continue;
            if (record.Kind == Kind.Lineage)
            {
                writer.WriteOption(record.Lineage is not null);
                if (record.Lineage is { } lineage)
                    writer.WriteRaw(lineage.AsSpan());
                writer.WriteBool(record.Count > 0);
                continue;
            }

            record.Index.Write(ref writer);
            if (record.Kind != Kind.Truncate)
                record.Term.Write(ref writer);
            if (record.Kind != Kind.Entries)
                continue;
            writer.WriteCount(record.Count);
            for (var i = 0; i < record.Count; i++)
                writer.WriteBytes(_entries[entry++].Span);
        }

        WriteMembers(ref writer);
    }

    /// <summary>Replays the records of a body whose checksum is valid. Returns false if this version does not know their format.</summary>
    public static bool TryRead(ReadOnlySpan<byte> body, IJournalReader target)
    {
        var reader = new PostcardReader(body);
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadByte(out var kind) || !TryReadRecord((Kind)kind, ref reader, target))
                return false;
        }

        return true;
    }

    private static int MostFor(int? members) => (members * MaxMemberBytes) + MaxRecordBytes ?? 0;

    private static bool TryReadKnownPeers(ref PostcardReader reader, IJournalReader target)
    {
        if (!reader.TryReadCount(PeerId.Length, out var count))
            return false;
        var peers = new PeerId[count];
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadRaw(PeerId.Length, out var bytes))
                return false;
            peers[i] = PeerId.FromRawUnchecked(bytes);
        }

        target.KnownPeers(peers);
        return true;
    }

    private static bool TryReadWatermarks(ref PostcardReader reader, IJournalReader target)
    {
        if (!reader.TryReadCount(GroupMember.Length, out var count))
            return false;
        var marks = new DurableWatermark[count];
        for (var i = 0; i < count; i++)
        {
            if (!GroupMember.TryRead(ref reader, out var member) || !Term.TryRead(ref reader, out var term)
                || !LogIndex.TryRead(ref reader, out var index))
                return false;
            marks[i] = new DurableWatermark(member, term, index);
        }

        target.Watermarks(marks);
        return true;
    }

    private static bool TryReadRecord(Kind kind, ref PostcardReader reader, IJournalReader target)
    {
        if (kind == Kind.Resized)
            return true;
        if (kind == Kind.KnownPeers)
            return TryReadKnownPeers(ref reader, target);
        if (kind == Kind.Watermarks)
            return TryReadWatermarks(ref reader, target);
        if (kind == Kind.Lineage)
            return TryReadLineage(ref reader, target);
        if (kind is not (Kind.Entries or Kind.Truncate or Kind.Begin) || !LogIndex.TryRead(ref reader, out var index))
            return false;
        if (kind == Kind.Truncate)
        {
            target.Truncate(index);
            return true;
        }

        if (!Term.TryRead(ref reader, out var term))
            return false;
        if (kind == Kind.Entries)
            return TryReadEntries(index, term, ref reader, target);
        target.StartAfterSnapshot(new LogCursor(term, index));
        return true;
    }

    private static bool TryReadEntries(LogIndex index, Term term, ref PostcardReader reader, IJournalReader target)
    {
        if (!reader.TryReadCount(1, out var count))
            return false;
        for (var i = 0; i < count; i++, index = index.Next)
        {
            if (!reader.TryReadBytes(out var bytes))
                return false;
            target.Append(index, term, bytes);
        }

        return true;
    }

    private static bool TryReadLineage(ref PostcardReader reader, IJournalReader target)
    {
        UniqueId? lineage = null;
        if (!reader.TryReadOption(out var isKnown))
            return false;
        if (isKnown)
        {
            if (!reader.TryReadRaw(UniqueId.Length, out var bytes))
                return false;
            lineage = UniqueId.FromRaw(bytes);
        }

        if (!reader.TryReadBool(out var isMixed))
            return false;
        target.Lineage(lineage, isMixed);
        return true;
    }

    private void WriteMembers(ref PostcardWriter writer)
    {
        if (_knownPeers is { } peers)
        {
            writer.WriteByte((byte)Kind.KnownPeers);
            writer.WriteCount(peers.Count);
            foreach (var peer in peers)
                writer.WriteRaw(peer.AsSpan());
        }

        if (_watermarks is not { } marks)
            return;
        writer.WriteByte((byte)Kind.Watermarks);
        writer.WriteCount(marks.Count);
        foreach (var mark in marks)
        {
            mark.Member.Write(ref writer);
            mark.Term.Write(ref writer);
            mark.Index.Write(ref writer);
        }
    }

    /// <summary>One change. A record of entries has the index of the first entry, and the count of consecutive entries with the same term.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Record(Kind Kind, LogIndex Index, Term Term, int Count, UniqueId? Lineage = null);
}
