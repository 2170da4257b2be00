namespace Mosaik.Postcard.Converters;

/// <summary>
/// The order in which the entries of sorted sets and maps are serialized. To match Rust, strings are sorted by their UTF-8 bytes instead of
/// with .NET's culture-sensitive comparer.
/// </summary>
internal static class WireOrder<T>
{
    public static IComparer<T> Comparer { get; } = typeof(T) == typeof(string)
        ? (IComparer<T>)(object)new Utf8Order() // T is string
        : System.Collections.Generic.Comparer<T>.Default;

    /// <summary>Whether the wire order may differ from the collection's order.</summary>
    public static bool RequiresSorting => typeof(T) == typeof(string);

    private sealed class Utf8Order : IComparer<string>
    {
        public int Compare(string? x, string? y)
        {
            ReadOnlySpan<char> left = x, right = y;
            var prefixLength = left.CommonPrefixLength(right);
            return prefixLength == left.Length || prefixLength == right.Length
                ? left.Length.CompareTo(right.Length)
                : GetSortKey(left[prefixLength]).CompareTo(GetSortKey(right[prefixLength]));
        }

        // In UTF-8, supplementary characters (surrogate pairs) sort after all others.
        private static int GetSortKey(char codeUnit) => char.IsSurrogate(codeUnit) ? codeUnit + char.MaxValue : codeUnit;
    }
}
