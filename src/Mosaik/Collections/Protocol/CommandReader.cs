using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Parses a command of a replicated collection, or the items of a snapshot. An item consists of length-prefixed parts, such as a key and a
/// value. Keys are canonicalized (re-encoded so that equal keys have equal bytes), and values are returned as written. The caller notes
/// <see cref="Position"/>, reads the parts, and passes both to <see cref="CreateItem"/>, which reuses the command's bytes if possible.
/// After the first error, all reads return empty results and <see cref="ShouldApply"/> is false.
/// </summary>
internal ref struct CommandReader
{
    /// <summary>The start position to pass for an item whose parts are not contiguous in the command. It forces the item to be re-encoded.</summary>
    public const int NotContiguous = int.MaxValue;

    /// <summary>
    /// An item references its command's array, instead of a copy, only if the rest of the array is at most 1/8 of the item's size.
    /// </summary>
    private const int MinItemToWasteRatio = 8;

    private readonly ArraySegment<byte> _command;
    private readonly ReadOnlySpan<byte> _bytes;
    private readonly bool _validateOnly;
    private PostcardReader _reader;
    private bool _wasCanonicalized;

    /// <summary>Creates a reader for applying a command.</summary>
    /// <param name="command">The command. Stored items may reference its buffer, so the buffer must never be modified.</param>
    public CommandReader(ReadOnlyMemory<byte> command)
        : this(command.Span, validateOnly: false) => _ = MemoryMarshal.TryGetArray(command, out _command);

    /// <summary>
    /// Creates a reader that copies the bytes of each item. With <paramref name="validateOnly"/>, <see cref="ShouldApply"/> is always false,
    /// so the code that applies a command can also be used just to check it.
    /// </summary>
    public CommandReader(ReadOnlySpan<byte> bytes, bool validateOnly)
    {
        _bytes = bytes;
        _validateOnly = validateOnly;
        _reader = new PostcardReader(bytes);
    }

    /// <summary>
    /// Optionally collects the copies made of item bytes, so that the Raft log can share them instead of storing the bytes twice.
    /// </summary>
    public List<SharedValue>? CopiedValues { get; init; }

    /// <summary>Optionally collects the position of each value: where its length prefix starts, and where its bytes are.</summary>
    public List<(int Start, Range Bytes)>? ValuePositions { get; init; }

    /// <summary>Like <see cref="ValuePositions"/>, but for keys and priorities.</summary>
    public List<(int Start, Range Bytes, bool IsPriority)>? KeyPositions { get; init; }

    public readonly bool ShouldApply => !_validateOnly && IsValid;

    public readonly bool IsValid => _reader.Error == PostcardError.None;

    public bool HasFailedCondition { get; private set; }

    public readonly int Position => _reader.Position;

    public void MarkMalformed() => _reader.Fail(PostcardError.InvalidValue);

    /// <summary>Records that a condition, such as that of a compare-exchange, did not hold, so part of the command had no effect.</summary>
    public void FailCondition() => HasFailedCondition = true;

    // A writer may drop trailing fields that only another application version knows. A compare-exchange command ends with this marker byte
    // if the writer has dropped none from the expected value.
    public readonly bool IsAtCompleteValueMarker => _bytes[Position..] is [ValueComparison.CompleteValueMarker, ..];

    /// <summary>Reads a length-prefixed value. The value is not validated, because another application version may have written it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public ReadOnlySpan<byte> ReadValue()
    {
        var start = Position;
        if (!IsValid || !_reader.TryReadBytes(out var value))
            return default;
        ValuePositions?.Add((start, (Position - value.Length)..Position));
        return value;
    }

    /// <summary>Reads a length-prefixed key, set element or priority. The key of another release is kept as written, unless it must be decoded.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public ReadOnlySpan<byte> ReadKey(CanonicalCodec codec, bool mustDecode = false)
    {
        var start = Position;
        if (!IsValid || !_reader.TryReadBytes(out var value))
            return default;
        KeyPositions?.Add((start, (Position - value.Length)..Position, mustDecode));
        if (codec.IsKnownCanonical(value))
            return value;
        if (!codec.TryCanonicalize(value, out var canonical))
        {
            if (!mustDecode && codec.IsFromOtherRelease(value))
                return value;
            MarkMalformed();
            return default;
        }

        _wasCanonicalized |= canonical != value; // true if the codec returned different memory
        return canonical;
    }

    public bool ReadOptionTag() => IsValid && _reader.TryReadOption(out var isSome) && isSome;

    public ulong ReadVarint() => IsValid && _reader.TryReadUInt64(out var number) ? number : 0;

    public int ReadCount() => IsValid && _reader.TryReadCount(minimumElementSize: 1, out var count) ? count : 0;

    public SnapshotRequest? ReadSnapshotRequest()
    {
        if (!IsValid || !_reader.TryReadRaw(PeerId.Length, out var peer))
            return null;
        if (!PeerId.TryFromRaw(peer, out var requester))
            MarkMalformed();
        return _reader.TryReadTimestamp(out var requestedAt) && IsValid ? new SnapshotRequest(requester, requestedAt) : null;
    }

    /// <summary>
    /// Reads an item's one or two parts, and returns the hash of the first part (the item's rank). The first part is read as a key unless
    /// <paramref name="keyCodec"/> is null.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong ReadParts(CanonicalCodec? keyCodec, int partCount, out ReadOnlySpan<byte> first, out ReadOnlySpan<byte> second)
    {
        first = keyCodec is null ? ReadValue() : ReadKey(keyCodec);
        second = partCount > 1 ? ReadValue() : default;
        return KeyProbe.ComputeRank(first);
    }

    /// <summary>Returns the bytes of the item that was just read, or an empty span if the item is large or not in canonical form.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly ReadOnlySpan<byte> GetSmallItemBytes(int start, int partCount, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var length = GetLengthPrefixedSize(first) + (partCount > 1 ? GetLengthPrefixedSize(second) : 0);
        return length <= SmallItem.MaxCopiedLength && CanStoreVerbatim(start, length) ? _bytes.Slice(start, length) : default;
    }

    /// <summary>Creates a stored item from the one or two parts that were just read from position <paramref name="start"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public readonly StoredItem CreateItem(int start, int partCount, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second = default)
    {
        var length = GetLengthPrefixedSize(first) + (partCount > 1 ? GetLengthPrefixedSize(second) : 0);
        // A SmallItem stores its bytes inline. Its size limit is higher for bytes that must be copied anyway.
        var maxInlineLength = CanShareBuffer(length) ? SmallItem.MaxLength : SmallItem.MaxCopiedLength;
        if (length <= maxInlineLength && CanStoreVerbatim(start, length))
            return SmallItem.Create(_bytes.Slice(start, length));
        var bytes = RetainBytes(start, partCount, first, second);
        return length <= SmallItem.MaxLength ? SmallItem.Create(bytes) : new ArrayItem(bytes);
    }

    /// <summary>
    /// Returns the bytes to store for the item at position <paramref name="start"/>. The result is a slice of the command's array if the
    /// item fills most of that array. Otherwise, it is a copy, so that a small item does not keep a large array alive.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public readonly ArraySegment<byte> RetainBytes(
        int start, int partCount, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second = default, ReadOnlySpan<byte> third = default)
    {
        var length = GetLengthPrefixedSize(first)
            + (partCount > 1 ? GetLengthPrefixedSize(second) : 0)
            + (partCount > 2 ? GetLengthPrefixedSize(third) : 0);
        if (CanStoreVerbatim(start, length))
            return CanShareBuffer(length) ? _command.Slice(start, length) : Copy(start, length);

        var copy = new byte[length];
        var writer = new PostcardWriter(copy); // the array is large enough, so the writer never replaces it
        writer.WriteBytes(first);
        if (partCount > 1)
            writer.WriteBytes(second);
        if (partCount > 2)
            writer.WriteBytes(third);
        return copy;
    }

    private readonly byte[] Copy(int start, int length)
    {
        var copy = _bytes.Slice(start, length).ToArray();
        CopiedValues?.Add(copy);
        return copy;
    }

    private readonly bool CanShareBuffer(int length) => _command.Array is { } array && array.Length - length <= length / MinItemToWasteRatio;

    // Whether the input from start onward is exactly the item's stored form: no key was re-encoded, and there are no extra bytes.
    private readonly bool CanStoreVerbatim(int start, int length) => !_wasCanonicalized && Position - start == length;

    // The length prefix is a varint with 7 bits per byte.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int GetLengthPrefixedSize(ReadOnlySpan<byte> part) => part.Length + 1 + (int.Log2(part.Length) / 7);
}
