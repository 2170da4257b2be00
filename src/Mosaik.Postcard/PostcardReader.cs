using System.Runtime.CompilerServices;

namespace Mosaik.Postcard;

/// <summary>Reads postcard values from untrusted bytes.</summary>
/// <remarks>
/// Each read method returns false if the input is malformed. <see cref="Error"/> and <see cref="ErrorOffset"/> then
/// describe the first failure, and the reader's position is undefined. Malformed input never throws, and a length is
/// checked against the remaining input before memory is allocated. The format is not self-describing, so the caller
/// must know which type to read next.
/// </remarks>
public ref partial struct PostcardReader
{
    /// <summary>The maximum nesting depth of structs, variants and collections, for both reading and writing.</summary>
    public const int MaxDepth = 64;

    /// <summary>The maximum number of elements in a collection whose elements encode to zero bytes.</summary>
    public const int MaxEmptyElements = 65_536;

    /// <summary>
    /// The maximum memory, in bytes, that is allocated for a collection before its first element is read.
    /// </summary>
    public const int MaxPreallocation = 1 << 20;

    private readonly ReadOnlySpan<byte> _input;
    private readonly bool _isCanonical;
    private int _position;
    private int _depth;
    private PostcardError _error;
    private int _errorOffset;

    /// <summary>Creates a reader at the start of the input.</summary>
    /// <param name="input">The bytes to read. They are never modified.</param>
    /// <param name="form">How strictly the input is validated.</param>
    public PostcardReader(ReadOnlySpan<byte> input, PostcardForm form = PostcardForm.Lenient)
    {
        _input = input;
        _isCanonical = form == PostcardForm.Canonical;
    }

    /// <summary>Whether only the canonical encoding is accepted, for example no overlong varints and no unsorted sets.</summary>
    public readonly bool IsCanonical => _isCanonical;

    /// <summary>The number of bytes read so far.</summary>
    public readonly int Position => _position;

    /// <summary>The number of bytes that have not been read.</summary>
    public readonly int Remaining => _input.Length - _position;

    /// <summary>Whether every byte was read.</summary>
    public readonly bool IsAtEnd => _position == _input.Length;

    /// <summary>The bytes that have not been read.</summary>
    public readonly ReadOnlySpan<byte> Unread => _input[_position..];

    /// <summary>The reason why reading failed, or <see cref="PostcardError.None"/>.</summary>
    public readonly PostcardError Error => _error;

    /// <summary>The offset at which the invalid item starts.</summary>
    public readonly int ErrorOffset => _errorOffset;

    /// <summary>Returns the input between two positions, for example to verify a signature over part of it.</summary>
    /// <param name="start">The start position, from an earlier value of <see cref="Position"/>.</param>
    /// <param name="end">The end position (exclusive).</param>
    /// <returns>The bytes from <paramref name="start"/> up to <paramref name="end"/>.</returns>
    public readonly ReadOnlySpan<byte> Slice(int start, int end) => _input[start..end];

    /// <summary>Records a failure at the current position. Only the first failure is kept.</summary>
    /// <param name="error">The reason.</param>
    /// <returns>Always false, so that a parser can return it.</returns>
    public bool Fail(PostcardError error) => Fail(error, _position);

    /// <summary>Records a failure at the given offset. Only the first failure is kept.</summary>
    /// <param name="error">The reason.</param>
    /// <param name="offset">The offset at which the invalid item starts.</param>
    /// <returns>Always false, so that a parser can return it.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public bool Fail(PostcardError error, int offset)
    {
        if (_error == PostcardError.None)
        {
            _error = error;
            _errorOffset = offset;
        }

        return false;
    }

    /// <summary>Enters a nested value. Pair each call with <see cref="Leave"/>.</summary>
    /// <returns>False when the nesting is too deep.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryEnter() => ++_depth <= MaxDepth || Fail(PostcardError.TooDeep);

    /// <summary>Leaves a nested value that was entered with <see cref="TryEnter"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Leave() => _depth--;

    /// <summary>Verifies that all input has been read, for structures that must not have trailing bytes.</summary>
    /// <returns>False when bytes are left.</returns>
    public bool TryReadEnd() => IsAtEnd || Fail(PostcardError.NotCanonical);

    /// <summary>Reads one raw byte.</summary>
    /// <param name="value">The byte.</param>
    /// <returns>False at the end of the input.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadByte(out byte value)
    {
        var position = _position;
        if ((uint)position < (uint)_input.Length)
        {
            value = _input[position];
            _position = position + 1;
            return true;
        }

        value = 0;
        return Fail(PostcardError.EndOfInput);
    }

    /// <summary>Reads a signed byte, which is stored as one raw byte without zigzag encoding.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False at the end of the input.</returns>
    public bool TryReadSByte(out sbyte value)
    {
        var success = TryReadByte(out var raw);
        value = (sbyte)raw;
        return success;
    }

    /// <summary>Reads a bool, which is 0 or 1.</summary>
    /// <param name="value">The value.</param>
    /// <returns>False for any other byte.</returns>
    public bool TryReadBool(out bool value) => TryReadFlag(PostcardError.InvalidBool, out value);

    /// <summary>Reads the tag of an option.</summary>
    /// <param name="isSome">Whether a value follows.</param>
    /// <returns>False for a tag other than 0 and 1.</returns>
    public bool TryReadOption(out bool isSome) => TryReadFlag(PostcardError.InvalidOption, out isSome);

    /// <summary>Reads a fixed number of raw bytes without copying them.</summary>
    /// <param name="length">The number of bytes to read.</param>
    /// <param name="bytes">A slice of the input.</param>
    /// <returns>False if not enough bytes remain.</returns>
    public bool TryReadRaw(int length, out ReadOnlySpan<byte> bytes)
    {
        if ((uint)length > (uint)(_input.Length - _position))
        {
            bytes = default;
            return Fail(PostcardError.EndOfInput);
        }

        bytes = _input.Slice(_position, length);
        _position += length;
        return true;
    }

    /// <summary>Copies a fixed number of raw bytes.</summary>
    /// <param name="destination">The span to fill. Its length is the number of bytes to read.</param>
    /// <returns>False if not enough bytes remain.</returns>
    public bool TryReadRaw(scoped Span<byte> destination)
    {
        if (!TryReadRaw(destination.Length, out var bytes))
            return false;
        bytes.CopyTo(destination);
        return true;
    }

    /// <summary>Reads a length-prefixed byte sequence without copying it.</summary>
    /// <param name="bytes">A slice of the input.</param>
    /// <returns>False when the length runs past the end.</returns>
    public bool TryReadBytes(out ReadOnlySpan<byte> bytes)
    {
        var start = _position;
        bytes = default;
        if (!TryReadUInt64(out var length))
            return false;
        if (length > (uint)Remaining)
            return Fail(PostcardError.EndOfInput, start);
        bytes = _input.Slice(_position, (int)length);
        _position += (int)length;
        return true;
    }

    /// <summary>Reads a length-prefixed byte sequence that must not exceed a maximum length.</summary>
    /// <param name="maxLength">The maximum length, in bytes.</param>
    /// <param name="bytes">A slice of the input.</param>
    /// <returns>False if the length exceeds the maximum or the remaining input.</returns>
    public bool TryReadBytes(int maxLength, out ReadOnlySpan<byte> bytes)
    {
        var start = _position;
        if (!TryReadBytes(out bytes))
            return false;
        return bytes.Length <= maxLength || Fail(PostcardError.TooLarge, start);
    }

    /// <summary>Reads the element count of a collection and checks it against the remaining input.</summary>
    /// <param name="minimumElementSize">The minimum encoded size of one element or entry, in bytes.</param>
    /// <param name="count">The number of elements.</param>
    /// <returns>False if the input cannot contain that many elements.</returns>
    public bool TryReadCount(int minimumElementSize, out int count)
    {
        var start = _position;
        count = 0;
        if (!TryReadUInt64(out var declaredCount))
            return false;
        if (minimumElementSize == 0)
        {
            if (declaredCount > MaxEmptyElements)
                return Fail(PostcardError.TooLarge, start);
        }
        else if (declaredCount > (uint)Remaining / (uint)minimumElementSize)
        {
            return Fail(PostcardError.EndOfInput, start);
        }

        count = (int)declaredCount;
        return true;
    }

    /// <summary>
    /// Like <see cref="TryReadCount(int, out int)"/>, with an additional check for elements that encode to zero bytes. Their total size in
    /// memory must stay within a limit that is proportional to the input length.
    /// </summary>
    internal bool TryReadCount(int minimumElementSize, int elementMemory, out int count)
    {
        const long MaxMemoryPerInputByte = 64;
        var start = _position;
        if (!TryReadCount(minimumElementSize, out count))
            return false;
        return minimumElementSize > 0
            || (long)count * elementMemory <= (MaxMemoryPerInputByte * _input.Length) + MaxEmptyElements
            || Fail(PostcardError.TooLarge, start);
    }

    /// <summary>Advances the reader after the caller has consumed bytes directly from <see cref="Unread"/>.</summary>
    internal void Advance(int length) => _position += length;

    /// <summary>Returns the number of elements that can safely be preallocated before any element is read.</summary>
    /// <param name="count">The count returned by <see cref="TryReadCount(int, out int)"/>.</param>
    /// <param name="elementMemory">The size of one element in memory.</param>
    /// <returns>The capacity to start with.</returns>
    public static int InitialCapacity(int count, int elementMemory) =>
        Math.Min(count, Math.Max(1, MaxPreallocation / Math.Max(1, elementMemory)));

    /// <summary>
    /// In canonical form, checks that an element's encoded bytes are greater than those of the previous element. In
    /// other forms, the method does nothing.
    /// </summary>
    /// <param name="previousStart">The start position of the previous element or key, or −1 if there is none.</param>
    /// <param name="previousEnd">The end position of the previous element or key.</param>
    /// <param name="start">The start position of the current element or key.</param>
    /// <param name="end">The end position of the current element or key.</param>
    /// <returns>False if canonical form is required and the order is not strictly ascending.</returns>
    public bool TryCheckAscending(int previousStart, int previousEnd, int start, int end)
    {
        if (!_isCanonical || previousStart < 0)
            return true;
        return Slice(previousStart, previousEnd).SequenceCompareTo(Slice(start, end)) < 0
            || Fail(PostcardError.NotCanonical, start);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryReadFlag(PostcardError error, out bool value)
    {
        var position = _position;
        if ((uint)position < (uint)_input.Length)
        {
            var raw = _input[position];
            if (raw <= 1)
            {
                value = raw != 0;
                _position = position + 1;
                return true;
            }
        }

        value = false;
        return Fail((uint)position < (uint)_input.Length ? error : PostcardError.EndOfInput);
    }
}
