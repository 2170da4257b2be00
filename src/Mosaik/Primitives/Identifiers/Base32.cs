namespace Mosaik.Primitives;

/// <summary>
/// Encodes and decodes RFC 4648 base32 without padding. Decoding is case-insensitive and supports only 32-byte values (52 characters).
/// </summary>
internal static class Base32
{
    /// <summary>The encoded length of a 32-byte value.</summary>
    public const int TextLength = 52;

    private const string Alphabet = "abcdefghijklmnopqrstuvwxyz234567";

    /// <summary>Decodes exactly 52 characters. The 4 unused bits must be zero, so that each value has a unique encoding.</summary>
    public static bool TryDecode(ReadOnlySpan<char> text, Span<byte> destination)
    {
        if (text.Length != TextLength || destination.Length < Bytes32.Length)
            return false;
        int bitBuffer = 0, bitCount = 0, offset = 0;
        foreach (var c in text)
        {
            var digit = c switch
            {
                >= 'a' and <= 'z' => c - 'a',
                >= 'A' and <= 'Z' => c - 'A',
                >= '2' and <= '7' => c - '2' + 26,
                _ => -1,
            };
            if (digit < 0)
                return false;
            bitBuffer = ((bitBuffer << 5) | digit) & 0xfff;
            bitCount += 5;
            if (bitCount >= 8)
            {
                bitCount -= 8;
                destination[offset++] = (byte)(bitBuffer >> bitCount);
            }
        }
        return (bitBuffer & ((1 << bitCount) - 1)) == 0;
    }

    /// <summary>Encodes bytes with the lowercase RFC 4648 alphabet.</summary>
    public static string Encode(ReadOnlySpan<byte> bytes) => Encode(bytes, Alphabet);

    /// <summary>Encodes five bits per character, most significant first, padding the last character with zero bits.</summary>
    public static string Encode(ReadOnlySpan<byte> bytes, string alphabet)
    {
        var text = new char[((8 * bytes.Length) + 4) / 5];
        int bitBuffer = 0, bitCount = 0, offset = 0;
        foreach (var b in bytes)
        {
            bitBuffer = ((bitBuffer << 8) | b) & 0xfff;
            for (bitCount += 8; bitCount >= 5;)
            {
                bitCount -= 5;
                text[offset++] = alphabet[(bitBuffer >> bitCount) & 31];
            }
        }
        if (bitCount > 0)
            text[offset] = alphabet[(bitBuffer << (5 - bitCount)) & 31];
        return new string(text);
    }
}
