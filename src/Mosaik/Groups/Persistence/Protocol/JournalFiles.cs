using System.Buffers;
using System.Globalization;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// The journal of one group on one disk: segments of batches, and states from which it goes on (docs/protocol/storage.md).
/// </summary>
/// <remarks>
/// <para>A batch is what one flush makes durable. It begins on a block of its own and is written only after the one before it was
/// flushed. So the last batch alone can be unfinished, and a broken one with a whole one behind it is damage.</para>
/// <para>A state is written beside the journal. The journal goes on from it in a new segment, whose first batch has all entries behind it:
/// nothing older is needed then. Of the two newest states each leads to the present, so that one that cannot be read costs
/// nothing.</para>
/// <para>One caller at a time, but for <see cref="PrepareSegment"/> and the writing of a state. After an exception nothing may be written any
/// more: what a failed flush leaves is not known, and a second one may lie. A new start reads what is there.</para>
/// </remarks>
internal sealed partial class JournalFiles : IDisposable
{
    /// <summary>The name of the next segment while it is being prepared.</summary>
    public const string Prepared = "next" + Unfinished;

    private const int ZerosAtOnce = 1 << 20;
    private const string SegmentExtension = ".log";
    private const string SnapshotExtension = ".state";
    private const string Unfinished = ".tmp";

    private readonly IDisk _disk;
    private readonly GroupId _group;
    private readonly RandomSource _random;
    private readonly SegmentSizes _sizes;

    private IDiskFile? _file;
    private SegmentHeader _segment;
    private long _position;
    private long _length;
    private ulong _nextBatch = 1;

    private JournalFiles(IDisk disk, GroupId group, Incarnation incarnation, RandomSource random, SegmentSizes sizes)
    {
        (_disk, _group, Incarnation, _random, _sizes) = (disk, group, incarnation, random, sizes);
        WantedSegment = sizes.Smallest;
    }

    /// <summary>The group's folder.</summary>
    public IDisk Disk => _disk;

    /// <summary>The memory that the journal is.</summary>
    public Incarnation Incarnation { get; private set; }

    /// <summary>Of the segment that is written to; 0 before the first batch.</summary>
    public ulong SegmentNumber => _segment.Number;

    /// <summary>How large the next segment is that <see cref="PrepareSegment"/> makes; null while the current one has room.</summary>
    public long? WantedSegment { get; private set; }

    /// <summary>Bytes of the segments that a start has to read.</summary>
    public long Size { get; private set; }

    /// <summary>The damaged snapshots that the start has skipped in favor of older files.</summary>
    public List<string> SkippedSnapshots { get; } = [];

    /// <summary>Where the last batch ends: the segment, and the block that begins there.</summary>
    public (string Name, int Block) End => (NameOf(_segment.Number, SegmentExtension), (int)(_position / JournalBlock.Size));

    private long FreeBytes => _file is null ? 0 : _length - _position;

    /// <summary>
    /// Makes room for a segment, so that writing to it later changes nothing but its content: such flushes are faster. May run beside
    /// everything else.
    /// </summary>
    public static void PrepareSegment(IDisk disk, long length)
    {
        try
        {
            FillWithZeros(disk, length);
        }
        catch (IOException)
        {
            disk.Delete(Prepared); // it takes the room that is missing, and nobody knows what is in it
            throw;
        }
    }

    /// <summary>Whether a file is a segment.</summary>
    public static bool IsSegment(string name) => NumberOf(name, SegmentExtension) is not null;

    /// <summary>Whether a file is a snapshot.</summary>
    public static bool IsState(string name) => NumberOf(name, SnapshotExtension) is not null;

    /// <summary>Gives segments and states names that no start looks at.</summary>
    public static void Quarantine(IDisk disk)
    {
        var names = disk.List();
        foreach (var name in names.Where(static n => (NumberOf(n, SegmentExtension) ?? NumberOf(n, SnapshotExtension)) is not null))
        {
            var aside = name + ".damaged";
            for (var again = 2; names.Contains(aside, StringComparer.Ordinal); again++)
                aside = string.Create(CultureInfo.InvariantCulture, $"{name}.damaged-{again}");
            disk.Rename(name, aside);
        }

        DeleteMarks(disk);
        disk.FlushNames();
    }

    private static void FillWithZeros(IDisk disk, long length)
    {
        using var file = disk.CreateFile(Prepared);
        var chunk = ArrayPool<byte>.Shared.Rent((int)Math.Min(length, ZerosAtOnce));
        try
        {
            var empty = chunk.AsSpan(0, (int)Math.Min(length, ZerosAtOnce));
            empty.Clear();
            for (long at = 0; at < length; at += empty.Length)
                file.Write(at, empty[..(int)Math.Min(empty.Length, length - at)]);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(chunk);
        }

        file.Flush();
    }

    /// <summary>The current sizes, given that of the newest snapshot.</summary>
    public JournalUsage UsageWith(long snapshotBytes) => new(SegmentNumber, FreeBytes, WantedSegment, Size, snapshotBytes);

    /// <summary>Writes a batch; it is on the disk afterwards.</summary>
    /// <param name="batch">What has changed.</param>
    /// <param name="term">The current term.</param>
    /// <param name="vote">Who was voted for in it.</param>
    /// <param name="committed">What is known to be committed.</param>
    public void Write(JournalBatch batch, Term term, GroupMember? vote, LogIndex committed)
    {
        var most = BatchHeader.SizeOfBatch(batch.MaxBytes);
        if (most > FreeBytes)
            BeginSegment(most);
        var buffer = ArrayPool<byte>.Shared.Rent(checked((int)most));
        try
        {
            _file!.Write(_position, Encode(buffer, batch, term, vote, committed)); // a segment has begun
            _file.Flush();
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        if (_position > _length / 2)
            WantedSegment ??= _sizes.After(_length);
    }

    /// <summary>
    /// Goes on from a state. What lies before the one before it goes.
    /// </summary>
    /// <param name="state">Complete but for its first block.</param>
    /// <param name="cursor">The last entry that it has.</param>
    /// <param name="configIndex">Majority: where the roster entry stands that is its first piece.</param>
    /// <param name="rest">
    /// Everything that the state has not: <see cref="JournalBatch.BeginBehind"/> its cursor, the founding, the entries that follow.
    /// </param>
    /// <param name="term">The current term.</param>
    /// <param name="vote">Who was voted for in it.</param>
    /// <param name="committed">What is known to be committed.</param>
    /// <param name="isEntries">Whether the state is the entries themselves.</param>
    public void Checkpoint(
        SnapshotWriter state, LogCursor cursor, LogIndex configIndex, JournalBatch rest, Term term, GroupMember? vote, LogIndex committed,
        bool isEntries = false)
    {
        // A state without any segment is damage: who is killed behind the renaming must not leave one.
        if (_file is null)
            BeginSegment(0);
        state.WriteHeader(new SnapshotHeader(_group, cursor, _nextBatch, configIndex, isEntries));
        state.Dispose();
        _disk.Rename(SnapshotWriter.Name, NameOf(_nextBatch, SnapshotExtension));
        _disk.FlushNames();
        (_length, Size) = (0, 0);
        Write(rest, term, vote, committed);
        Trim();
    }

    /// <inheritdoc/>
    public void Dispose() => _file?.Dispose();

    private static string NameOf(ulong number, string ending) =>
        string.Create(CultureInfo.InvariantCulture, $"{number:x16}{ending}");

    private static ulong? NumberOf(string name, string ending) =>
        name.Length == 16 + ending.Length && name.EndsWith(ending, StringComparison.Ordinal)
        && ulong.TryParse(name.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
            ? number
            : null;

    private ReadOnlySpan<byte> Encode(byte[] buffer, JournalBatch batch, Term term, GroupMember? vote, LogIndex committed)
    {
        var writer = new PostcardWriter(buffer.AsSpan(BatchHeader.Length));
        batch.Write(ref writer);
        var length = writer.Position;
        var header = new BatchHeader(_segment.Salt, _nextBatch, 1, length, term, vote, committed);
        var size = (int)BatchHeader.SizeOfBatch(length);
        buffer.AsSpan(BatchHeader.Length + length, size - BatchHeader.Length - length).Clear();
        header.Write(buffer);
        _position += size;
        Size += size;
        _nextBatch = header.Next;
        return buffer.AsSpan(0, size);
    }

    private void BeginSegment(long batch)
    {
        var least = JournalBlock.Size + batch;
        if (!_disk.List().Contains(Prepared, StringComparer.Ordinal) || LengthOf(Prepared) < least)
            PrepareNow(Math.Max(WantedSegment ?? _sizes.Smallest, least), Math.Max(_sizes.Smallest, least));
        _file?.Dispose();
        _file = null;
        var segment = new SegmentHeader(_group, Incarnation, _segment.Number + 1, _nextBatch, NewSalt(), checked((int)LengthOf(Prepared)));
        var block = new byte[JournalBlock.Size];
        segment.Write(block);
        using (var file = _disk.OpenFile(Prepared))
        {
            file.Write(0, block);
            file.Flush();
        }

        var name = NameOf(segment.Number, SegmentExtension);
        _disk.Rename(Prepared, name);
        _disk.FlushNames();
        _file = _disk.OpenFile(name);
        (_segment, _position, _length, WantedSegment) = (segment, JournalBlock.Size, _file.Length, null);
    }

    /// <summary>A small segment may still fit, and last until a state is saved and old ones go.</summary>
    private void PrepareNow(long wanted, long least)
    {
        try
        {
            PrepareSegment(_disk, wanted);
        }
        catch (IOException error) when (wanted > least && _disk.IsFull(error))
        {
            PrepareSegment(_disk, least);
        }
    }

    private long LengthOf(string name)
    {
        using var file = _disk.OpenFile(name);
        return file.Length;
    }

    private ulong NewSalt()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        _random.Fill(bytes);
        return BitConverter.ToUInt64(bytes);
    }
}
