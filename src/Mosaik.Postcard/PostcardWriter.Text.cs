using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Mosaik.Postcard;

public ref partial struct PostcardWriter
{
    /// <summary>Writes a string as length-prefixed UTF-8.</summary>
    /// <param name="value">The string.</param>
    /// <exception cref="PostcardEncodeException">The string contains an unpaired surrogate.</exception>
    public void WriteString(scoped ReadOnlySpan<char> value)
    {
        // Up to 42 characters need at most 126 bytes, so the length prefix is one byte and can be filled in afterwards.
        if (value.Length <= 42)
        {
            Reserve(1 + (3 * value.Length));
            var destination = _buffer[_position..];
            if (Utf8.FromUtf16(value, destination[1..], out _, out var bytesWritten, replaceInvalidSequences: false)
                != OperationStatus.Done)
                ThrowUnpairedSurrogate();
            destination[0] = (byte)bytesWritten;
            _position += 1 + bytesWritten;
            return;
        }

        var length = Encoding.UTF8.GetByteCount(value);
        WriteCount(length);
        if (_buffer.Length - _position < length)
            Grow(length, isExact: true);
        if (Utf8.FromUtf16(value, _buffer.Slice(_position, length), out _, out _, replaceInvalidSequences: false)
            != OperationStatus.Done)
            ThrowUnpairedSurrogate();
        _position += length;
    }

    /// <summary>Writes a string that is already UTF-8.</summary>
    /// <param name="utf8">Valid UTF-8.</param>
    /// <exception cref="PostcardEncodeException">The bytes are not valid UTF-8.</exception>
    public void WriteUtf8(scoped ReadOnlySpan<byte> utf8)
    {
        if (!Utf8.IsValid(utf8))
            ThrowEncodeError("The string is not valid UTF-8.");
        WriteBytes(utf8);
    }

    /// <summary>Writes a postcard <c>char</c>, which is encoded as a string of one Unicode scalar value.</summary>
    /// <param name="value">The scalar value.</param>
    public void WriteRune(Rune value)
    {
        Span<byte> utf8 = stackalloc byte[4];
        WriteBytes(utf8[..value.EncodeToUtf8(utf8)]);
    }

    private static void ThrowUnpairedSurrogate() => ThrowEncodeError(
        "The string contains an unpaired surrogate, which cannot be encoded as UTF-8.");
}
