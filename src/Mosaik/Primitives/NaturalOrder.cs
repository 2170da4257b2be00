namespace Mosaik.Primitives;

/// <summary>Sorts <c>web-2</c> before <c>web-10</c>, independently of the culture, so that every process sorts names identically.</summary>
internal static class NaturalOrder
{
    public static int Compare(ReadOnlySpan<char> first, ReadOnlySpan<char> second)
    {
        var prefixLength = first.CommonPrefixLength(second);
        var firstDigits = CountLeadingDigits(first[prefixLength..]);
        var secondDigits = CountLeadingDigits(second[prefixLength..]);
        var prefixEndsInDigit = prefixLength > 0 && char.IsAsciiDigit(first[prefixLength - 1]);

        // If the strings first differ within a number, the shorter number is smaller. Otherwise, the ordinal order is correct.
        var differInNumber = prefixEndsInDigit || (firstDigits > 0 && secondDigits > 0);
        return differInNumber && firstDigits != secondDigits ? firstDigits.CompareTo(secondDigits) : first.SequenceCompareTo(second);

        static int CountLeadingDigits(ReadOnlySpan<char> text) => text.IndexOfAnyExceptInRange('0', '9') is >= 0 and var end ? end : text.Length;
    }
}
