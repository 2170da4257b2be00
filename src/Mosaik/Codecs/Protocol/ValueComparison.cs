namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Decides whether a compare-exchange finds its expected value (docs/protocol/collections.md#comparing-values). Every replica must get the
/// same result, whichever release of the application and of this library it runs.
/// </summary>
internal static class ValueComparison
{
    /// <summary>Follows a compare-exchange whose writer sent the complete stored bytes, including members that it does not know.</summary>
    public const byte CompleteMark = 0x1A;

    /// <summary>Whether the stored value is the expected one.</summary>
    /// <param name="stored">The stored bytes.</param>
    /// <param name="expected">The bytes in the command.</param>
    /// <param name="form">See <see cref="ValueCodec.ComparedForm"/>; null = only equal bytes match.</param>
    /// <param name="isComplete">Whether the command has <see cref="CompleteMark"/>.</param>
    public static bool Matches(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> expected, ValueForm? form, bool isComplete)
    {
        if (stored.SequenceEqual(expected))
            return true;
        if (form is null)
            return false;

        // Rust writes hash maps in any order, and older nodes sort them before they compare. Bytes from .NET pass through unchanged.
        stored = form.Normalize(stored);
        expected = form.Normalize(expected);

        // Older nodes cut values after the last member that they know, and then compare what is left.
        return isComplete ? stored.SequenceEqual(expected) : stored.StartsWith(expected) || expected.StartsWith(stored);
    }
}
