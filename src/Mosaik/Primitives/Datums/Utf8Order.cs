namespace Mosaik.Primitives;

/// <summary>Compares strings by their UTF-8 bytes, as Rust does. .NET's ordinal order differs for surrogate pairs.</summary>
internal static class Utf8Order
{
    public static int Compare(string x, string y)
    {
        ReadOnlySpan<char> left = x, right = y;
        var prefixLength = left.CommonPrefixLength(right);
        if (prefixLength == left.Length || prefixLength == right.Length)
            return left.Length.CompareTo(right.Length);
        char leftChar = left[prefixLength], rightChar = right[prefixLength];
        // Surrogates encode code points above U+FFFF, so they must sort last, although their char values are below U+E000.
        bool isLeftSurrogate = char.IsSurrogate(leftChar), isRightSurrogate = char.IsSurrogate(rightChar);
        return isLeftSurrogate == isRightSurrogate ? leftChar.CompareTo(rightChar) : isLeftSurrogate ? 1 : -1;
    }
}
