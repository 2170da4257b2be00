using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Reads a command or the items of a snapshot. Keys are canonicalized, and values are returned as written. After the first error, all reads
/// return empty results and <see cref="ShouldApply"/> is false.
/// </summary>
internal ref struct CommandReader
{
    /// <summary>The start position to pass for an item whose parts are not contiguous in the command.</summary>
    public const int NotContiguous = int.MaxValue;

    /// <summary>An item shares its command's array if the array's other bytes are at most this fraction of the item.</summary>
    private const int WasteDivisor = 8;

    private readonly ArraySegment<byte> _command;
    private readonly ReadOnlySpan<byte> _bytes;
    private readonly bool _validateOnly;
    private PostcardReader _reader;
    private bool _isRewritten;

    /// <summary>Creates a reader for applying a command.</summary>
    /// <param name="command">The command. Items may keep its buffer, so that must never change.</param>
    public CommandReader(ReadOnlyMemory<byte> command)
        : this(command.Span, validateOnly: false) => _ = MemoryMarshal.TryGetArray(command, out _command);

    /// <summary>Creates a reader whose items copy their bytes.</summary>
    /// <param name="bytes">A command, or items.</param>
    /// <param name="validateOnly">Whether the command is only validated, and must not change the state.</param>
    public CommandReader(ReadOnlySpan<byte> bytes, bool validateOnly)
    {
        _bytes = bytes;
        _validateOnly = validateOnly;
        _reader = new PostcardReader(bytes);
    }

    /// <summary>Receives the parts of the command that items have copied into arrays.</summary>
    public List<ReadOnlyMemory<byte>>? CopiedValues { get; init; }

    /// <summary>Whether to apply the fields that were read.</summary>
    public readonly bool ShouldApply => !_validateOnly && IsValid;

    public readonly bool IsValid => _reader.Error == PostcardError.None;

    /// <summary>Whether a condition of the command did not hold.</summary>
    public bool HasFailedCondition { get; private set; }

    public readonly int Position => _reader.Position;

    /// <summary>Marks the command as malformed.</summary>
    public void Fail() => _reader.Fail(PostcardError.InvalidValue);

    /// <summary>Records that a condition did not hold, so that part of the command had no effect.</summary>
    public void FailCondition() => HasFailedCondition = true;

    /// <summary>Whether the command ends with <see cref="ValueComparison.CompleteMark"/> at this position.</summary>
    public readonly bool HasCompleteMark => _bytes[Position..] is [ValueComparison.CompleteMark, ..];

    /// <summary>Reads a length-prefixed value without decoding it, because another release may have written it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public ReadOnlySpan<byte> Value() => IsValid && _reader.TryReadBytes(out var value) ? value : default;

    /// <summary>Reads a length-prefixed key, set element or priority.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public ReadOnlySpan<byte> Key(ValueForm form)
    {
        if (!IsValid || !_reader.TryReadBytes(out var value))
            return default;
        if (form.IsCanonical(value))
            return value;
        if (!form.TryCanonicalize(value, out var canonical))
        {
            Fail();
            return default;
        }

        _isRewritten |= canonical != value;
        return canonical;
    }

    /// <summary>Whether a value follows.</summary>
    public bool Option() => IsValid && _reader.TryReadOption(out var isSome) && isSome;

    /// <summary>A number, an index or a variant.</summary>
    public ulong Number() => IsValid && _reader.TryReadUInt64(out var number) ? number : 0;

    /// <summary>How many values or entries follow.</summary>
    public int Count() => IsValid && _reader.TryReadCount(1, out var count) ? count : 0;

    /// <summary>Reads the requester and time of a snapshot request.</summary>
    public SnapshotRequest? Request()
    {
        if (!IsValid || !_reader.TryReadRaw(PeerId.Length, out var peer))
            return null;
        if (!PeerId.TryFromRaw(peer, out var requester))
            Fail();
        return _reader.TryReadTimestamp(out var at) && IsValid ? new SnapshotRequest(requester, at) : null;
    }

    /// <summary>Reads the one or two parts of an item and returns its rank. The first part is a key unless <paramref name="keys"/> is null.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong Parts(ValueForm? keys, int parts, out ReadOnlySpan<byte> first, out ReadOnlySpan<byte> second)
    {
        first = keys is null ? Value() : Key(keys);
        second = parts > 1 ? Value() : default;
        return KeyProbe.RankOf(first);
    }

    /// <summary>The bytes of the item that was just read, if it is small and they are canonical; otherwise an empty span.</summary>
    /// <inheritdoc cref="Item" path="/param"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly ReadOnlySpan<byte> SmallItemBytes(int start, int parts, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var length = SizeOf(first) + (parts > 1 ? SizeOf(second) : 0);
        return length <= SmallItem.MaxCopiedLength && IsContiguous(start, length) ? _bytes.Slice(start, length) : default;
    }

    /// <summary>Creates a stored item of one or two parts.</summary>
    /// <param name="start">The position of the first part.</param>
    /// <param name="parts">The number of parts.</param>
    /// <param name="first">The first part.</param>
    /// <param name="second">The second part, if any.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public readonly StoredItem Item(int start, int parts, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second = default)
    {
        var length = SizeOf(first) + (parts > 1 ? SizeOf(second) : 0);
        if (length <= (CanShare(length) ? SmallItem.MaxLength : SmallItem.MaxCopiedLength) && IsContiguous(start, length))
            return SmallItem.Of(_bytes.Slice(start, length));
        var bytes = RetainBytes(start, parts, first, second);
        return length <= SmallItem.MaxLength ? SmallItem.Of(bytes) : new ArrayItem(bytes);
    }

    /// <summary>
    /// Returns the bytes to store for an item. They share the command's array if the item fills most of it. Otherwise they are copied, so
    /// that a small item does not keep a large array alive.
    /// </summary>
    /// <param name="start">The position of the first part.</param>
    /// <param name="parts">The number of parts.</param>
    /// <param name="first">The first part.</param>
    /// <param name="second">The second part, if any.</param>
    /// <param name="third">The third part, if any.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public readonly ArraySegment<byte> RetainBytes(
        int start, int parts, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second = default, ReadOnlySpan<byte> third = default)
    {
        var length = SizeOf(first) + (parts > 1 ? SizeOf(second) : 0) + (parts > 2 ? SizeOf(third) : 0);
        if (IsContiguous(start, length))
            return CanShare(length) ? _command.Slice(start, length) : Copy(start, length);

        var copy = new byte[length];
        var writer = new PostcardWriter(copy); // the array is large enough, so the writer never replaces it
        writer.WriteBytes(first);
        if (parts > 1)
            writer.WriteBytes(second);
        if (parts > 2)
            writer.WriteBytes(third);
        return copy;
    }

    private readonly byte[] Copy(int start, int length)
    {
        var copy = _bytes.Slice(start, length).ToArray();
        CopiedValues?.Add(copy);
        return copy;
    }

    private readonly bool CanShare(int length) => _command.Array?.Length - length <= length / WasteDivisor;

    private readonly bool IsContiguous(int start, int length) => !_isRewritten && Position - start == length;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SizeOf(ReadOnlySpan<byte> part) => part.Length + 1 + (int.Log2(part.Length) / 7);
}
