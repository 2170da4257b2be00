using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Unicode;

namespace Mosaik.Postcard;

public ref partial struct PostcardReader
{
    /// <summary>Reads a string, with strict UTF-8 validation.</summary>
    /// <param name="value">The string.</param>
    /// <returns>False if the value is truncated or not valid UTF-8.</returns>
    public bool TryReadString([MaybeNullWhen(false)] out string value)
    {
        var start = _position;
        value = null;
        if (!TryReadBytes(out var utf8))
            return false;
        if (Ascii.IsValid(utf8))
        {
            value = Encoding.Latin1.GetString(utf8); // gives the same result for ASCII, without validating the bytes again
            return true;
        }

        if (!Utf8.IsValid(utf8))
            return Fail(PostcardError.InvalidUtf8, start);
        value = Encoding.UTF8.GetString(utf8);
        return true;
    }

    /// <summary>Reads a string as UTF-8 bytes, without allocating.</summary>
    /// <param name="utf8">A slice of the input that is valid UTF-8.</param>
    /// <returns>False if the value is truncated or not valid UTF-8.</returns>
    public bool TryReadUtf8(out ReadOnlySpan<byte> utf8)
    {
        var start = _position;
        if (!TryReadBytes(out utf8))
            return false;
        return Utf8.IsValid(utf8) || Fail(PostcardError.InvalidUtf8, start);
    }

    /// <summary>
    /// Reads a postcard <c>char</c>, which is encoded as a string of exactly one Unicode scalar value.
    /// </summary>
    /// <param name="value">The scalar value.</param>
    /// <returns>False if the input is not such a string.</returns>
    public bool TryReadRune(out Rune value)
    {
        var start = _position;
        value = default;
        if (!TryReadBytes(out var utf8))
            return false;
        return (Rune.DecodeFromUtf8(utf8, out value, out var consumed) == System.Buffers.OperationStatus.Done
                && consumed == utf8.Length)
            || Fail(PostcardError.InvalidChar, start);
    }

    /// <summary>
    /// Reads a timestamp that is encoded as an RFC 3339 string. The result is converted to UTC and truncated to 100 ns.
    /// </summary>
    /// <param name="value">The instant.</param>
    /// <returns>False if the input is not a valid timestamp.</returns>
    public bool TryReadTimestamp(out DateTimeOffset value)
    {
        var success = Converters.Rfc3339.TryRead(ref this, out var ticks);
        value = new DateTimeOffset(ticks, TimeSpan.Zero);
        return success;
    }
}
