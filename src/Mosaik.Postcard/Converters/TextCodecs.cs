using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes decimal as a string that preserves its scale, like Rust's Decimal with <c>serde-str</c>.</summary>
internal readonly struct DecimalCodec : IValueCodec<decimal>
{
    // 29 digits, a zero before the point, the point and a sign.
    private const int MaxLength = 32;

    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, decimal value)
    {
        Span<byte> text = stackalloc byte[MaxLength];
        value.TryFormat(text, out var length, default, CultureInfo.InvariantCulture); // cannot fail: any decimal fits
        writer.WriteBytes(text[..length]);
    }

    public static bool TryRead(ref PostcardReader reader, out decimal value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        return decimal.TryParse(
                text, NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out value)
            || reader.Fail(PostcardError.InvalidValue, start);
    }
}

/// <summary>
/// Encodes Uri as a string. An absolute URI is escaped and normalized, like Rust's Url. A relative URI, which Rust rejects, is written
/// unchanged.
/// </summary>
internal readonly struct UriCodec : IValueCodec<Uri>
{
    public static void Write(ref PostcardWriter writer, Uri value)
    {
        if (value is null)
            NullValue.Throw<Uri>();
        writer.WriteString(value.IsAbsoluteUri ? value.AbsoluteUri : value.OriginalString);
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out Uri value)
    {
        var start = reader.Position;
        value = null;
        if (!reader.TryReadString(out var text))
            return false;

        // On Unix, "/path" would otherwise be parsed as an absolute file URI.
        var kind = text.StartsWith('/') ? UriKind.Relative : UriKind.RelativeOrAbsolute;
        return Uri.TryCreate(text, kind, out value) || reader.Fail(PostcardError.InvalidValue, start);
    }
}

/// <summary>Encodes Version as a string of two to four numbers. The three-number form is compatible with Rust's semver.</summary>
internal readonly struct VersionCodec : IValueCodec<Version>
{
    // A length prefix and "0.0".
    public static int MinimumSize => 4;

    public static void Write(ref PostcardWriter writer, Version value)
    {
        if (value is null)
            NullValue.Throw<Version>();
        writer.WriteString(value.ToString());
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out Version value)
    {
        var start = reader.Position;
        value = null;
        if (!reader.TryReadUtf8(out var text))
            return false;
        return Version.TryParse(Encoding.UTF8.GetString(text), out value) || reader.Fail(PostcardError.InvalidValue, start);
    }
}

/// <summary>Encodes char as a string of one Unicode scalar value, like <see cref="Rune"/> and Rust's char.</summary>
internal readonly struct CharCodec : IValueCodec<char>
{
    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, char value) => writer.WriteString([value]);

    public static bool TryRead(ref PostcardReader reader, out char value)
    {
        var start = reader.Position;
        var isRead = reader.TryReadRune(out var rune);
        value = (char)rune.Value;
        return isRead && (rune.IsBmp || reader.Fail(PostcardError.InvalidChar, start));
    }
}

/// <summary>
/// Encodes a collection element that is a nullable string. <c>List&lt;string?&gt;</c> and <c>List&lt;string&gt;</c> are the same run-time
/// type and need the same encoding, so elements cannot have a presence flag. Instead, null is written as an invalid UTF-8 string. Readers
/// that expect a non-nullable string reject that value.
/// </summary>
internal readonly struct NullableStringCodec : IValueCodec<string?>
{
    private static ReadOnlySpan<byte> NullText => [1, 0xFF];

    public static void Write(ref PostcardWriter writer, string? value)
    {
        if (value is null)
            writer.WriteRaw(NullText);
        else
            writer.WriteString(value);
    }

    public static bool TryRead(ref PostcardReader reader, out string? value)
    {
        if (reader.Unread is not [1, 0xFF, ..])
            return reader.TryReadString(out value);
        reader.Advance(NullText.Length);
        value = null;
        return true;
    }
}
