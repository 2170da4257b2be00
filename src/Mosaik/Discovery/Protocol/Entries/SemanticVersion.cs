using System.Buffers;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Validates the semver 2.0.0 syntax of a peer entry's protocol field.</summary>
internal static class SemanticVersion
{
    private static readonly SearchValues<byte> IdentifierBytes =
        SearchValues.Create("0123456789-ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    public static bool IsValid(ReadOnlySpan<byte> text)
    {
        var plus = text.IndexOf((byte)'+');
        if (plus >= 0)
        {
            if (!AreIdentifiers(text[(plus + 1)..], allowLeadingZeros: true))
                return false;
            text = text[..plus];
        }
        var minus = text.IndexOf((byte)'-');
        if (minus >= 0)
        {
            if (!AreIdentifiers(text[(minus + 1)..], allowLeadingZeros: false))
                return false;
            text = text[..minus];
        }
        var partCount = 0;
        foreach (var range in text.Split((byte)'.'))
        {
            if (++partCount > 3 || !IsNumber(text[range]))
                return false;
        }
        return partCount == 3;
    }

    /// <summary>
    /// Whether the input is a decimal number without leading zeros that fits in 64 bits. Rust stores version components as u64.
    /// </summary>
    private static bool IsNumber(ReadOnlySpan<byte> digits) =>
        !digits.IsEmpty
        && !digits.ContainsAnyExceptInRange((byte)'0', (byte)'9')
        && (digits.Length == 1 || digits[0] != '0')
        && ulong.TryParse(digits, null, out _);

    private static bool AreIdentifiers(ReadOnlySpan<byte> text, bool allowLeadingZeros)
    {
        foreach (var range in text.Split((byte)'.'))
        {
            var identifier = text[range];
            if (identifier.IsEmpty || identifier.ContainsAnyExcept(IdentifierBytes))
                return false;
            var isNumeric = !identifier.ContainsAnyExceptInRange((byte)'0', (byte)'9');
            if (isNumeric && !allowLeadingZeros && identifier.Length > 1 && identifier[0] == '0')
                return false;
        }
        return true;
    }
}
