namespace Mosaik.Primitives;

/// <summary>Compares strings by their UTF-8 bytes, as Rust does. .NET's ordinal order differs for surrogate pairs.</summary>
internal static class Utf8Order
{
    public static int Compare(string x, string y)
    {
        ReadOnlySpan<char> a = x, b = y;
        var common = a.CommonPrefixLength(b);
        if (common == a.Length || common == b.Length)
            return a.Length.CompareTo(b.Length);
        char c = a[common], d = b[common];
        // Surrogates encode code points above U+FFFF, so they must sort last, although their char values are below U+E000.
        bool surrogateC = char.IsSurrogate(c), surrogateD = char.IsSurrogate(d);
        return surrogateC == surrogateD ? c.CompareTo(d) : surrogateC ? 1 : -1;
    }
}
