using System.Buffers;

namespace Mosaik.Primitives;

/// <summary>Hexadecimal formatting (full or short, UTF-16 or UTF-8) and strict parsing, shared by all 32-byte identifiers.</summary>
internal static class IdText
{
    /// <summary>Bytes shown by format <c>"S"</c>.</summary>
    public const int ShortBytes = 5;

    private static readonly SearchValues<char> LowerHexDigits = SearchValues.Create("0123456789abcdef");

    public static string ToString(ReadOnlySpan<byte> bytes, string? format) =>
        Convert.ToHexStringLower(SelectBytes(bytes, format));

    public static bool TryFormat(
        ReadOnlySpan<byte> bytes, Span<char> destination, out int charsWritten, ReadOnlySpan<char> format) =>
        Convert.TryToHexStringLower(SelectBytes(bytes, format), destination, out charsWritten);

    public static bool TryFormat(
        ReadOnlySpan<byte> bytes, Span<byte> utf8Destination, out int bytesWritten, ReadOnlySpan<char> format) =>
        Convert.TryToHexStringLower(SelectBytes(bytes, format), utf8Destination, out bytesWritten);

    public static string Abbreviate(ReadOnlySpan<byte> bytes, int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        if (length >= bytes.Length)
            return Convert.ToHexStringLower(bytes);
        var half = length / 2;
        return $"{Convert.ToHexStringLower(bytes[..half])}..{Convert.ToHexStringLower(bytes[^half..])}";
    }

    /// <summary>Parses exactly 64 hexadecimal digits, in either case unless <paramref name="lowerOnly"/> is set.</summary>
    public static bool TryParseHex(ReadOnlySpan<char> text, Span<byte> destination, bool lowerOnly = false)
    {
        if (text.Length != UniqueId.Length * 2 || (lowerOnly && text.ContainsAnyExcept(LowerHexDigits)))
            return false;
        return Convert.FromHexString(text, destination, out _, out var written) == OperationStatus.Done
            && written == UniqueId.Length;
    }

    /// <summary>Parses exactly 64 hexadecimal digits from UTF-8, in either case.</summary>
    public static bool TryParseHex(ReadOnlySpan<byte> utf8, Span<byte> destination) =>
        utf8.Length == UniqueId.Length * 2
        && Convert.FromHexString(utf8, destination, out _, out var written) == OperationStatus.Done
        && written == UniqueId.Length;

    private static ReadOnlySpan<byte> SelectBytes(ReadOnlySpan<byte> bytes, ReadOnlySpan<char> format) => format switch
    {
        "" or "G" => bytes,
        "S" => bytes[..ShortBytes],
        _ => throw new FormatException($"Unknown format \"{format}\"; use \"G\" (full) or \"S\" (first 5 bytes)."),
    };
}
