using System.Numerics;

namespace Mosaik.Primitives;

/// <summary>Base58 with the Bitcoin alphabet, which omits look-alike characters. Each leading zero byte is encoded as '1'.</summary>
internal static class Base58
{
    private const string Alphabet = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
    private const int MaxTextLength = 64; // longer than any encoded id

    public static string Encode(ReadOnlySpan<byte> bytes)
    {
        var number = new BigInteger(bytes, isUnsigned: true, isBigEndian: true);
        var digits = new List<char>();
        for (; !number.IsZero; number /= Alphabet.Length)
            digits.Add(Alphabet[(int)(number % Alphabet.Length)]);
        digits.AddRange(Enumerable.Repeat(Alphabet[0], bytes.Length - bytes.TrimStart((byte)0).Length));
        digits.Reverse();
        return string.Concat(digits);
    }

    /// <summary>Returns null if the string has invalid characters or is too long for an id.</summary>
    public static byte[]? Decode(string text)
    {
        if (text.Length > MaxTextLength)
            return null;
        var number = BigInteger.Zero;
        foreach (var letter in text)
        {
            var digit = Alphabet.IndexOf(letter, StringComparison.Ordinal);
            if (digit < 0)
                return null;
            number = (number * Alphabet.Length) + digit;
        }

        var zeroCount = text.Length - text.TrimStart(Alphabet[0]).Length;
        var bytes = number.IsZero ? [] : number.ToByteArray(isUnsigned: true, isBigEndian: true);
        return [.. new byte[zeroCount], .. bytes];
    }
}
